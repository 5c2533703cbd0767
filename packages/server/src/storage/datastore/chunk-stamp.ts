/**
 * Marks chunk files that are known to be complete and durable. The blob format does not record its own
 * length, and reading every reused chunk would defeat incremental backups. After a chunk has been synced, its
 * modification time is therefore set to a value derived from its size. A crash before the sync, a truncation
 * or any later write leaves a file whose time and size do not match. Proxmox Backup Server uses only the
 * access time.
 */
import { type Stats, statSync, utimesSync } from 'node:fs';
import { stat, utimes } from 'node:fs/promises';

/** The stamp uses whole seconds, which network file systems and copying tools preserve. */
const periodSeconds = 86_400;

export const isStamped = ({ size, mtimeMs }: Stats): boolean =>
  size > 0 && (mtimeMs / 1000) % periodSeconds === size % periodSeconds;

/** Sets the modification time to the latest past second that matches `size`. */
export function stamp(path: string, size: number): Promise<void> {
  const now = Math.floor(Date.now() / 1000);
  const past = now - 1;
  return utimes(path, now, past - ((past - size) % periodSeconds));
}

/** Makes backups and retention read the chunk before they rely on it. */
export async function removeStamp(path: string): Promise<void> {
  const file = await stat(path);
  if (isStamped(file)) await utimes(path, new Date(), file.mtimeMs / 1000 - 1);
}

/** Updates the access time of a stamped chunk. Returns false for any other file, and after any error. */
export function touchIfStampedSync(path: string): boolean {
  try {
    const file = statSync(path);
    if (isStamped(file)) utimesSync(path, new Date(), file.mtime);
    return isStamped(file);
  } catch {
    return false;
  }
}
