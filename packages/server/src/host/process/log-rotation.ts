/**
 * Limits the size of the logs of long-lived processes. A log is copied and truncated instead of renamed, because its
 * writer keeps it open in append mode. Logs are found by folder, which also covers the processes that an earlier
 * daemon has started.
 */
import { constants, lstatSync, statSync } from 'node:fs';
import { open, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { every } from '../every.ts';
import { readDirOrEmpty } from '../files.ts';
import type { Logger } from '../log.ts';
import type { DataPaths } from '../paths.ts';

export const maxLogBytes = 8 * 1024 * 1024;
const maxGuestLogBytes = 1024 * 1024;
const checkIntervalMs = 30_000;

/** Returns the offset at which the next output will begin. */
export const logSize = (path: string): number => statSync(path, { throwIfNoEntry: false })?.size ?? 0;

/**
 * Empties a log that has reached `maxBytes`, and keeps its end, up to twice that size, in `<path>.1`. Lines that are
 * written while the log is being read are lost.
 */
export async function rotateLog(path: string, maxBytes = maxLogBytes): Promise<void> {
  if ((lstatSync(path, { throwIfNoEntry: false })?.size ?? 0) < maxBytes) return;
  // Ceph's account owns the folder of its logs, so no link in it may be followed.
  const log = await open(path, constants.O_RDWR | constants.O_NOFOLLOW | constants.O_NONBLOCK);
  try {
    const { size, mode } = await log.stat();
    if (size < maxBytes) return;
    const length = Math.min(size, 2 * maxBytes);
    const { buffer, bytesRead } = await log.read(Buffer.allocUnsafe(length), 0, length, size - length);
    // Truncating first frees the space for the copy on a full disk.
    await log.truncate();
    await rm(`${path}.1`, { force: true });
    await writeFile(`${path}.1`, buffer.subarray(0, bytesRead), { flag: 'wx', mode: mode & 0o666 });
  } finally {
    await log.close();
  }
}

/** Rotates the logs in the data folder and `otherLogs`. A log that fails does not keep the others from rotating. */
export async function rotateLogs(paths: DataPaths, otherLogs: readonly string[] = []): Promise<void> {
  const logsIn = (folder: string) =>
    readDirOrEmpty(join(paths.log, folder))
      // Each update replaces apt.log, and its task reads the file by offset.
      .filter((name) => name.endsWith('.log') && name !== 'apt.log')
      .map((name) => join(paths.log, folder, name));
  const errors: unknown[] = [];
  const onError = (error: unknown) => errors.push(error);
  for (const path of [...logsIn('.'), ...otherLogs]) await rotateLog(path).catch(onError);
  for (const path of ['qemu', 'lxc'].flatMap(logsIn)) await rotateLog(path, maxGuestLogBytes).catch(onError);
  if (errors.length > 0) throw errors[0];
}

/** Returns a function that stops the rotation. */
export function startLogRotation(
  paths: DataPaths,
  log: Logger,
  otherLogs?: () => string[],
): () => Promise<void> {
  const rotate = () => rotateLogs(paths, otherLogs?.());
  return every('the rotation of logs', checkIntervalMs, rotate, { immediately: true, log }).stop;
}
