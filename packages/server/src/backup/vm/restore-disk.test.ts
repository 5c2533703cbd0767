/**
 * Checks that disks are restored unchanged, both from a datastore in whole chunks and from an archive in
 * small pieces.
 */
import { randomBytes } from 'node:crypto';
import { mkdtemp, readFile, rm, truncate, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { FolderDatastore } from '../../storage/datastore/folder-datastore.ts';
import { withNewImage } from '../../storage/images/image-writer.ts';
import { RateLimit } from '../../util/rate-limit.ts';
import { RestoredDisk } from './restore-disk.ts';
import { storeDisk } from './store-disk.ts';
import { withVmSource } from './vm-source.ts';

const mib = 1024 ** 2;
const size = 14 * mib + 512;
const { signal } = new AbortController();
let folder: string;
let filename: string;
/**
 * Test disk with random data, zeros inside a chunk, an all-zero chunk, compressible text, and a partial page
 * at the end.
 */
const disk = Buffer.alloc(size);
randomBytes(mib).copy(disk, 3 * mib);
disk.fill('text that is there again and again\n', 8 * mib, 11 * mib + 300_000);
randomBytes(600).copy(disk, size - 600);

beforeEach(async () => {
  folder = await mkdtemp('/var/tmp/ryokan-restore-');
  filename = join(folder, 'disk.raw');
  await writeFile(filename, '');
  await truncate(filename, size);
});
afterEach(() => rm(folder, { recursive: true }));

async function restore(fill: (target: RestoredDisk) => Promise<void>): Promise<Buffer> {
  const image = { source: { driver: 'file', filename }, format: 'raw' } as const;
  await withNewImage(image, true, { name: 'disk', run: folder, signal, undo: () => {} }, async (opened) => {
    const target = new RestoredDisk(opened, true);
    await fill(target);
    await target.finish();
  });
  return readFile(filename);
}

test('restores a disk from a datastore', async () => {
  const datastore = new FolderDatastore(join(folder, 'store'), { isTarget: true });
  const backup = await datastore.begin({ type: 'vm', vmid: 100, time: 1_800_000_000 });
  await backup.addBlob('qemu-server.conf', Buffer.from('name: one\n'));
  const target = await backup.beginIndex('drive-scsi0.img');
  const source = {
    size,
    extents: async (_offset: number, length: number) => [{ length, zero: false }],
    read: async (offset: number, part: Buffer) => void disk.copy(part, 0, offset),
  };
  const pace = { limit: new RateLimit(undefined), workers: 3 };
  const { index } = await storeDisk(source, target, { ...pace, signal, onBytes: () => {} });
  await target.finish(index);
  await backup.finish();
  const stored = await datastore.open(backup.name);
  const restored = await restore((image) =>
    withVmSource(stored, signal, (vmSource) =>
      vmSource.fill(new Map([['drive-scsi0', image]]), async () => {}),
    ),
  );
  expect(restored.equals(disk)).toBe(true);
});

test('restores a disk from the small pieces of an archive', async () => {
  const piece = Buffer.alloc(64 * 1024);
  const restored = await restore(async (image) => {
    for (let offset = 0; offset < size; offset += piece.length) {
      // Reuse the buffer, as the archive reader does.
      const part = piece.subarray(0, disk.copy(piece, 0, offset));
      if (part.every((byte) => byte === 0)) await image.nothing(offset, part.length);
      else await image.data(offset, part);
    }
  });
  expect(restored.equals(disk)).toBe(true);
});
