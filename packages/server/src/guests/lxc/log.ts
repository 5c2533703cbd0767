/** The LXC log file of a container. */
import { renameSync, statSync } from 'node:fs';

/** A log larger than this is rotated at the next start. The old file is kept with the suffix `.1`. */
const maxLogBytes = 1024 * 1024;

export function logSize(path: string): number {
  return statSync(path, { throwIfNoEntry: false })?.size ?? 0;
}

export function rotateLog(path: string): void {
  if (logSize(path) > maxLogBytes) renameSync(path, `${path}.1`);
}
