/** Reads, writes and syncs the files of a chunk store. */

import { open, statfs } from 'node:fs/promises';
import { openForSync } from '../../host/files.ts';
import { beginWriteBack } from '../../host/native/write-back.ts';
import { ignoreMissing } from './damage.ts';

/** Magic numbers from statfs(2). */
const localFileSystems = {
  ext4: 0xef53,
  xfs: 0x58465342,
  btrfs: 0x9123683e,
  zfs: 0x2fc12fc1,
  f2fs: 0xf2f52010,
  tmpfs: 0x01021994,
  overlay: 0x794c7630,
};

/**
 * Returns true if syncfs(2) is known to make files durable at `path`. On SMB and FUSE, it never asks the server
 * to flush.
 */
export async function isLocalFileSystem(path: string): Promise<boolean> {
  return Object.values(localFileSystems).includes((await statfs(path)).type);
}

/** Syncs a chunk to disk. Returns false if it does not exist. */
export const syncChunkFile = (path: string): Promise<boolean> => syncFile(path, openForSync);

/** Writes a new file with a single call. `writeFile` would need eight calls for 4 MiB. */
export async function writeNew(path: string, parts: readonly Buffer[], mustSync: boolean): Promise<void> {
  const file = await open(path, 'wx', 0o644);
  try {
    const size = parts.reduce((sum, part) => sum + part.length, 0);
    const { bytesWritten } = await file.writev(parts);
    // A nearly full disk causes a short write. Writing the remainder surfaces the error.
    if (bytesWritten < size) await file.writeFile(Buffer.concat(parts).subarray(bytesWritten));
    await (mustSync ? file.sync() : beginWriteBack(file));
  } finally {
    await file.close();
  }
}

/** Reads a whole file with a single call. */
export async function readWhole(path: string, memory?: Buffer): Promise<Buffer> {
  const file = await open(path, 'r');
  try {
    const { size } = await file.stat();
    const data = memory && memory.length >= size ? memory.subarray(0, size) : Buffer.allocUnsafeSlow(size);
    const { bytesRead } = await file.read(data, 0, size, 0);
    return bytesRead === size ? data : await file.readFile();
  } finally {
    await file.close();
  }
}

/** Syncs a file or directory to disk. Returns false if it does not exist. */
export async function syncFile(path: string, openFile: typeof openForSync = open): Promise<boolean> {
  const file = await openFile(path).catch(ignoreMissing);
  await file?.sync().finally(() => file.close());
  return file !== undefined;
}

/** Returns false if the file does not exist. */
export async function canOpen(path: string): Promise<boolean> {
  const file = await open(path, 'r').catch(ignoreMissing);
  await file?.close();
  return file !== undefined;
}
