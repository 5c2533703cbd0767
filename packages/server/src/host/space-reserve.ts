/**
 * Reserves disk space for the node's databases with a fixed-size file in the data directory. The first
 * process that runs out of space deletes the file and retries, so users can still log in, stop guests and
 * delete data. The daemon recreates the file once there is enough free space.
 *
 * The program that filled the disk can take the released space too. A second file is therefore released only
 * when the node starts. A folder of empty files does the same for inodes.
 */
import { statfsSync, statSync, unlinkSync } from 'node:fs';
import { mkdir, readdir, rename, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { every, type Periodic } from './every.ts';
import { run } from './process/exec.ts';

/** Size of the reserve in bytes, enough for hundreds of config changes and task logs. */
export const reserveSize = 32 * 1024 * 1024;
/** A start writes PID files and the logs of the databases. */
const startReserveBytes = 8 * 1024 * 1024;
const startReserveOf = (file: string): string => `${file}-start`;
/** A start creates about 20 files and sockets. The reserve lasts for several starts. */
const startInodes = 64;
const reservedInodes = 4 * startInodes;
const inodeReserveOf = (file: string): string => `${file}-inodes`;
/**
 * Free space threshold. Users are warned when free space falls below it. A missing reserve file is recreated
 * when free space is above it.
 */
export const lowSpaceBytes = 512 * 1024 * 1024;
/** Interval between free space checks, in ms. */
const checkIntervalMs = 10_000;

let reserve: string | undefined;

/** Sets the path of the reserve file for this process. */
export function useReserve(path: string): void {
  reserve = path;
}

/** Deletes the reserve file. Returns false if there is none, in which case a retry is pointless. */
export function releaseReserve(): boolean {
  return reserve !== undefined && release(reserve);
}

function release(file: string): boolean {
  try {
    unlinkSync(file);
    return true;
  } catch {
    return false;
  }
}

/** Releases a reserve before startup if the disk is nearly full. Returns the number of free bytes. */
export function releaseReserveIfFull(folder: string, file: string): number {
  useReserve(file);
  if (freeBytes(folder) < reserveSize) releaseReserve();
  if (freeBytes(folder) < startReserveBytes) release(startReserveOf(file));
  for (let number = 0; number < reservedInodes && freeInodes(folder) < startInodes; number++)
    release(join(inodeReserveOf(file), String(number)));
  return freeBytes(folder);
}

/** A file system without a limit, such as btrfs, reports no inodes. */
function freeInodes(folder: string): number {
  const { files, ffree } = statfsSync(folder);
  return files === 0 ? Infinity : ffree;
}

async function reserveInodes(folder: string): Promise<void> {
  await mkdir(folder, { recursive: true });
  if ((await readdir(folder)).length >= reservedInodes) return;
  for (let number = 0; number < reservedInodes; number++) await writeFile(join(folder, String(number)), '');
}

function freeBytes(folder: string): number {
  const { bavail, bsize } = statfsSync(folder);
  return bavail * bsize;
}

/**
 * Runs `work`. If it fails because the disk is full, releases the reserve and retries once. `work` must be
 * idempotent.
 */
export function withReserve<Result>(isFull: (error: unknown) => boolean, work: () => Result): Result {
  try {
    return work();
  } catch (error) {
    if (!isFull(error) || !releaseReserve()) throw error;
    return work();
  }
}

export interface NodeSpace {
  /** Bytes available to unprivileged users on the data directory's file system. */
  readonly free: number;
  /** True if the reserve has been released, which means that the disk is or recently was full. */
  readonly onReserve: boolean;
}

/** Monitors free space in the data directory and recreates the reserve. */
export class SpaceWatch {
  #timer: Periodic | undefined;
  #current: NodeSpace = { free: Number.POSITIVE_INFINITY, onReserve: false };

  constructor(
    private readonly folder: string,
    private readonly file: string,
    private readonly onChange: () => void,
  ) {}

  get current(): NodeSpace {
    return this.#current;
  }

  async open(): Promise<void> {
    await this.check();
    this.#timer = every('the space reserve', checkIntervalMs, () => this.check());
  }

  async close(): Promise<void> {
    await this.#timer?.stop();
  }

  async check(): Promise<void> {
    const before = this.#current;
    const free = freeBytes(this.folder);
    let present = isPresent(this.file);
    if (!present && free >= lowSpaceBytes) present = await createReserve(this.file, reserveSize);
    const startReserve = startReserveOf(this.file);
    if (free >= reserveSize && !isPresent(startReserve)) await createReserve(startReserve, startReserveBytes);
    // The next check tries again.
    if (freeInodes(this.folder) >= 2 * reservedInodes)
      await reserveInodes(inodeReserveOf(this.file)).catch(() => {});
    this.#current = { free, onReserve: !present };
    const isLow = ({ free, onReserve }: NodeSpace) => onReserve || free < lowSpaceBytes;
    if (isLow(before) !== isLow(this.#current) || before.onReserve !== this.#current.onReserve)
      this.onChange();
  }
}

function isPresent(file: string): boolean {
  return (statSync(file, { throwIfNoEntry: false })?.size ?? 0) > 0;
}

/**
 * Creates the reserve under a temporary name and renames it, so that a partial file is never mistaken for a
 * complete one.
 */
async function createReserve(file: string, bytes: number): Promise<boolean> {
  const next = `${file}.new`;
  try {
    await run('fallocate', ['--length', String(bytes), next]);
    await rename(next, file);
    return true;
  } catch {
    await rm(next, { force: true }).catch(() => {});
    return false;
  }
}
