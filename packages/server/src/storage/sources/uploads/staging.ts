/**
 * Stages incoming files. Until a file is complete and verified, it stays in a directory that only root can
 * write to. Its temporary name is not a valid volume name. A storage driver then adopts the finished file.
 */
import { randomBytes } from 'node:crypto';
import { constants } from 'node:fs';
import { lstat, open, readdir, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { errorCode } from '../../../host/files.ts';
import { readMounts } from '../../../host/mount-table.ts';
import { isAlive, processStat } from '../../../host/process/procfs.ts';
import { removeWithSubvolumes } from '../../tools/btrfs.ts';

/** File name prefix of incomplete files. A name that starts with a dot is never a volume. */
export const stagingPrefix = '.staging-';

/**
 * An incomplete file is considered abandoned after this long without a write. No active transfer pauses that
 * long.
 */
const staleAfterMs = 24 * 3600 * 1000;

/** Returns a unique path for an incomplete file in `folder`, with `ending` as its suffix. */
export function stagingPath(folder: string, ending = ''): string {
  return join(folder, `${stagingPrefix}${randomBytes(8).toString('hex')}${ending}`);
}

/** Like `stagingPath`, for a file or directory on a local file system that no other process takes over. */
export const ownStagingPath = (folder: string): string =>
  stagingPath(folder, `.${process.pid}.${processStat(process.pid)?.startTime ?? 0}`);

/** Removes the paths from `ownStagingPath` whose process has exited, including those with an added extension. */
export async function removeAbandonedStaging(folder: string): Promise<void> {
  for (const name of await readdir(folder).catch(() => [])) {
    const [, pid, startTime] = /^\.staging-[0-9a-f]{16}\.(\d+)\.(\d+)(?:\.[a-z]+)?$/.exec(name) ?? [];
    // Another process may be removing the same directory.
    if (pid !== undefined && !isAlive(Number(pid), Number(startTime)))
      await removeWithSubvolumes(join(folder, name)).catch(() => {});
  }
}

/** Removes stale incomplete files that a power failure or a killed process left in `folder`. */
export async function removeStaleStagingFiles(folder: string, now = Date.now()): Promise<void> {
  const names = await readdir(folder).catch(() => []);
  for (const name of names) {
    if (!name.startsWith(stagingPrefix)) continue;
    const path = join(folder, name);
    const stats = await lstat(path).catch(() => undefined);
    if (stats && now - stats.mtimeMs > staleAfterMs && !(await holdsReplacedVolume(path)))
      await removeWithSubvolumes(path);
  }
}

/** Earlier versions moved a btrfs volume to `old` in a staging directory during a rollback. It may be the only copy. */
export async function holdsReplacedVolume(path: string): Promise<boolean> {
  return (await readdir(path).catch(() => [])).sort().join() === 'new,old';
}

/** Returns true if a file system is mounted at or below `path`. */
export async function hasMounts(path: string): Promise<boolean> {
  return (await readMounts()).some(({ point }) => point === path || point.startsWith(`${path}/`));
}

export interface StagingMoveOptions {
  readonly signal?: AbortSignal;
  /** Reports progress from 0 to 1. Only called if the file has to be copied. */
  readonly onProgress?: (fraction: number) => void;
}

/**
 * Moves a file to `target` and returns true. If `target` is on another file system, copies the file instead,
 * leaves the source in place and returns false. Rejects with 'forbidden' unless the result is a regular file
 * with a single link. In a directory that root does not own, the source could be a symlink or a hard link to
 * another file.
 */
export async function moveIntoStaging(
  source: string,
  target: string,
  options: StagingMoveOptions = {},
): Promise<boolean> {
  const moved = await moveOrCopy(source, target, options);
  const stats = await lstat(target);
  if (stats.isFile() && stats.nlink === 1) return moved;
  if (moved) await rename(target, source);
  else await rm(target, { force: true });
  throw new RyokanError('forbidden', msg`[storage.notRegularFile] the received file is not a regular file`);
}

async function moveOrCopy(source: string, target: string, options: StagingMoveOptions): Promise<boolean> {
  try {
    await rename(source, target);
    return true;
  } catch (error) {
    if (errorCode(error) !== 'EXDEV') throw error;
  }
  try {
    await copyFile(source, target, options);
    return false;
  } catch (error) {
    await rm(target, { force: true });
    throw asDiskFullError(error) ?? error;
  }
}

/** Copies a regular file to a new path without following symlinks. */
export async function copyFile(
  source: string,
  target: string,
  options: StagingMoveOptions = {},
): Promise<void> {
  const from = await open(source, constants.O_RDONLY | constants.O_NOFOLLOW);
  try {
    const { size } = await from.stat();
    const output = (await open(target, 'wx', 0o600)).createWriteStream({ flush: true });
    const input = from.createReadStream({ highWaterMark: 1024 * 1024, autoClose: false });
    let done = 0;
    // Adding a 'data' listener starts the stream. Do not await anything before the pipeline is set up, or
    // chunks are lost.
    input.on('data', (chunk) => {
      done += chunk.length;
      options.onProgress?.(size === 0 ? 1 : done / size);
    });
    await pipeline(input, output, options.signal ? { signal: options.signal } : {});
  } finally {
    await from.close();
  }
}

/** Returns a 'no-space' error if `error` indicates a full disk, otherwise undefined. */
export function asDiskFullError(error: unknown): RyokanError | undefined {
  const full = ['ENOSPC', 'EDQUOT', 'EFBIG'].includes(errorCode(error));
  return full
    ? new RyokanError('no-space', msg`[storage.full] there is no space left on the storage`, {
        cause: error,
      })
    : undefined;
}
