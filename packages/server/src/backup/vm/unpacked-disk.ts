/**
 * Unpacks disks from archives, which can only be read sequentially. To allow access to individual files, a
 * task writes a disk to a sparse image in the node's data directory. The image is kept while it is in use and
 * for a few minutes afterward.
 */

import { createHash } from 'node:crypto';
import { type FileHandle, mkdir, open, readdir, rename, rm, stat, statfs } from 'node:fs/promises';
import { join } from 'node:path';
import { readableSize } from '@ryokan/api/display/readable-size.ts';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { every } from '../../host/every.ts';
import { errorCode } from '../../host/files.ts';
import type { MakeRoomIn } from '../../storage/core/space-reservations.ts';
import { withNewImage } from '../../storage/images/image-writer.ts';
import type { ServedDisk } from '../../storage/images/nbd/server.ts';
import { stagingPath, stagingPrefix } from '../../storage/sources/uploads/staging.ts';
import { stagedFileUndo } from '../../storage/sources/uploads/undos.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { RestoredDisk } from './restore-disk.ts';
import { withVmSource } from './vm-source.ts';

/** Returns the directory of the unpacked images. `run` is the node's run directory. */
const folderIn = (run: string): string => join(run, 'unpacked');

/** Time to keep an image after its last use, in ms. */
const retentionMs = 15 * 60_000;
/** Interval in ms for recording that an image is in use and for removing unused images. */
const intervalMs = 60_000;

/**
 * Fraction of the file system that must remain free, because the node and its guests may be writing to the
 * same file system.
 */
const reservedFraction = 0.05;
/** Number of bytes between two checks of the free space. */
const spaceCheckIntervalBytes = 64 * 1024 ** 2;

/**
 * Returns the image path. It is derived from the archive's path, mtime and size, so that images of different
 * archives are never confused.
 */
async function imageOf(run: string, archive: string, device: string): Promise<string> {
  const { mtimeMs, size } = await stat(archive);
  const facts = JSON.stringify([archive, mtimeMs, size, device]);
  return join(folderIn(run), createHash('sha256').update(facts).digest('hex'));
}

/** Runs `work` on an unpacked disk. Rejects with 'state' if the disk has not been unpacked. */
export async function withUnpackedDisk<T>(
  run: string,
  archive: string,
  device: string,
  work: (disk: ServedDisk) => Promise<T>,
): Promise<T> {
  const file = await open(await imageOf(run, archive, device), 'r').catch((cause: unknown) => {
    if (errorCode(cause) !== 'ENOENT') throw cause;
    throw new RyokanError(
      'state',
      msg`[backup.notUnpacked] '${device}' is in an archive and has to be unpacked before its files can be read: pvesh create /nodes/NODE/vzdump/unpack-disk --volume VOLUME --disk ${device}`,
      { cause },
    );
  });
  try {
    return await work(await usedDisk(file));
  } finally {
    await file.close();
  }
}

async function usedDisk(file: FileHandle): Promise<ServedDisk> {
  const { size } = await file.stat();
  let touchedAt = 0;
  const touch = async () => {
    if (Date.now() - touchedAt < intervalMs) return;
    touchedAt = Date.now();
    await file.utimes(new Date(), new Date());
  };
  await touch();
  return {
    size,
    async read(offset, length) {
      await touch();
      const data = Buffer.alloc(length);
      for (let done = 0; done < length;) {
        const { bytesRead } = await file.read(data, done, length - done, offset + done);
        if (bytesRead === 0) throw new Error('the unpacked disk is too short');
        done += bytesRead;
      }
      return data;
    },
    extents: (_offset, length) => [{ length, zero: false }],
  };
}

/**
 * Creates the image unless it already exists. Rejects with 'no-space' before the underlying file system fills
 * up.
 */
export async function unpackDisk(
  run: string,
  archive: string,
  device: string,
  task: TaskContext,
  makeRoomIn: MakeRoomIn = async () => {},
): Promise<void> {
  const folder = folderIn(run);
  await mkdir(folder, { recursive: true, mode: 0o700 });
  const image = await imageOf(run, archive, device);
  const present = await open(image, 'r').catch(() => undefined);
  if (present) return present.utimes(new Date(), new Date()).finally(() => present.close());
  await withVmSource(archive, task.signal, async ({ sizes, fill }) => {
    const size = sizes.get(device);
    if (size === undefined)
      throw new RyokanError(
        'not-found',
        msg`[backup.noSuchFile] '${device}' is no file or folder in the backup`,
      );
    await assertFreeSpace(folder, makeRoomIn);
    const staged = stagingPath(folder);
    task.undo(stagedFileUndo, { path: staged });
    const file = await open(staged, 'wx', 0o600);
    await file.truncate(size).finally(() => file.close());
    const total = [...sizes.values()].reduce((sum, deviceSize) => sum + deviceSize, 0);
    const source = { source: { driver: 'file', filename: staged }, format: 'raw' } as const;
    const options = { name: device, run, signal: task.signal, undo: task.undo.bind(task) };
    await withNewImage(source, true, options, async (client) => {
      const disk = new RestoredDisk(client, true);
      let [done, checkedAt] = [0, 0];
      await fill(new Map([[device, disk]]), async (length) => {
        done += length;
        task.progress(done / total, device);
        if (done - checkedAt < spaceCheckIntervalBytes) return;
        checkedAt = done;
        await assertFreeSpace(folder, makeRoomIn);
      });
      await disk.finish();
    });
    await rename(staged, image);
  });
}

async function assertFreeSpace(folder: string, makeRoomIn: MakeRoomIn): Promise<void> {
  const before = await statfs(folder);
  if (before.bavail > before.blocks * reservedFraction) return;
  await makeRoomIn(folder, (before.blocks * reservedFraction + 1) * before.bsize);
  const { bavail, blocks, bsize } = await statfs(folder);
  if (bavail > blocks * reservedFraction) return;
  throw new RyokanError(
    'no-space',
    msg`[backup.noRoomToUnpack] the disk does not fit into the data folder of the node, which has ${readableSize(bavail * bsize)} left. Free space there, or restore the disk with 'vzdump restore-disk'`,
  );
}

/**
 * Removes the images that have not been used since `before` (ms since the epoch). Readers that have an image
 * open are not affected.
 */
export async function removeUnpacked(run: string, before: number): Promise<void> {
  const folder = folderIn(run);
  for (const name of await readdir(folder).catch(() => [])) {
    // Staging files are cleaned up by their tasks.
    if (name.startsWith(stagingPrefix)) continue;
    const path = join(folder, name);
    const stats = await stat(path).catch(() => undefined);
    if (stats && stats.mtimeMs < before) await rm(path, { force: true });
  }
}

/** Removes all images, then periodically removes unused ones. Returns a function that stops the cleanup. */
export function startUnpackedDiskCleanup(run: string): () => Promise<void> {
  void removeUnpacked(run, Date.now());
  const removeUnused = () => removeUnpacked(run, Date.now() - retentionMs);
  return every('the cleanup of unpacked disks', intervalMs, removeUnused).stop;
}
