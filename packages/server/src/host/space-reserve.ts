/**
 * Room for the node's own stores on a full disk. A file of fixed size lies in the data folder; the process that first finds no
 * space removes it and tries again, so that people can still log in, stop guests and delete things. The daemon makes it anew
 * once there is room.
 */
import { statfsSync, statSync, unlinkSync } from 'node:fs';
import { rename, rm } from 'node:fs/promises';
import { run } from './process/exec.ts';

/** Bytes: hundreds of changes and task logs. */
export const reserveSize = 32 * 1024 * 1024;
/** With fewer free bytes people are warned; with more the reserve is made anew. */
export const littleSpace = 512 * 1024 * 1024;
/** Between two looks at the free space (ms). */
const lookEvery = 10_000;

let reserve: string | undefined;

/** Names the reserve of the data folder that this process works on. */
export function useReserve(path: string): void {
  reserve = path;
}

/** Frees the reserve; false when there is none, so that trying again is of no use. */
export function releaseReserve(): boolean {
  if (reserve === undefined) return false;
  try {
    unlinkSync(reserve);
    return true;
  } catch {
    return false;
  }
}

/** Before a start: a node on a full disk begins with the reserve's room. Returns the free bytes. */
export function makeRoom(folder: string, file: string): number {
  useReserve(file);
  const free = freeBytes(folder);
  return free < reserveSize && releaseReserve() ? freeBytes(folder) : free;
}

function freeBytes(folder: string): number {
  const { bavail, bsize } = statfsSync(folder);
  return bavail * bsize;
}

/** Runs `work`, and once more with the reserve's room when there was no space for it. `work` must be safe to repeat. */
export function withReserve<Result>(isFull: (error: unknown) => boolean, work: () => Result): Result {
  try {
    return work();
  } catch (error) {
    if (!isFull(error) || !releaseReserve()) throw error;
    return work();
  }
}

export interface NodeSpace {
  /** Bytes that are free for everybody on the data folder's file system. */
  readonly free: number;
  /** The reserve is in use: the disk is full, or was a moment ago. */
  readonly onReserve: boolean;
}

/** Looks after the free space of the data folder, and keeps the reserve. */
export class SpaceWatch {
  #timer: NodeJS.Timeout | undefined;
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
    await this.look();
    this.#timer = setInterval(() => void this.look(), lookEvery);
  }

  close(): void {
    clearInterval(this.#timer);
  }

  async look(): Promise<void> {
    const before = this.#current;
    const free = freeBytes(this.folder);
    let present = isPresent(this.file);
    if (!present && free >= littleSpace) present = await makeReserve(this.file);
    this.#current = { free, onReserve: !present };
    const isTight = ({ free, onReserve }: NodeSpace) => onReserve || free < littleSpace;
    if (isTight(before) !== isTight(this.#current) || before.onReserve !== this.#current.onReserve)
      this.onChange();
  }
}

function isPresent(file: string): boolean {
  return (statSync(file, { throwIfNoEntry: false })?.size ?? 0) > 0;
}

/** Renamed when it has its room, so that half a reserve is not taken for one. */
async function makeReserve(file: string): Promise<boolean> {
  const next = `${file}.new`;
  try {
    await run('fallocate', ['--length', String(reserveSize), next]);
    await rename(next, file);
    return true;
  } catch {
    await rm(next, { force: true }).catch(() => {});
    return false;
  }
}
