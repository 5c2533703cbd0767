/** Tests truncation detection on complete and truncated images written by QEMU. */
import { copyFile, mkdtemp, open, rm, stat, truncate, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { ImportableFormat } from '@ryokan/api/schema/volume-id.ts';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { run } from '../../../host/process/exec.ts';
import { imageFormatOf, withImageBytes } from '../../images/untrusted-image.ts';
import { detectTruncation } from './image-end.ts';

const MiB = 1024 ** 2;
let folder: string;
const at = (name: string) => join(folder, name);

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'ryokan-image-end-'));
  // Choose a size and data range that are not aligned to the block size of any format.
  await run('qemu-img', ['create', '-q', '-f', 'raw', at('disk.raw'), '40961K']);
  const writes = ['write -q -P 7 0 9M', 'write -q -P 8 40960K 1K'].flatMap((command) => ['-c', command]);
  await run('qemu-io', ['-f', 'raw', ...writes, at('disk.raw')]);
});
afterAll(() => rm(folder, { recursive: true, force: true }));

const endOf = (path: string, format: ImportableFormat) =>
  withImageBytes(path, undefined, (image) => detectTruncation(image, format));

describe('detectTruncation', () => {
  it.each<[ImportableFormat, string, string[]]>([
    ['qcow2', 'qcow2', []],
    ['qcow2', 'qcow2', ['-o', 'compat=0.10,cluster_size=4k']],
    ['qcow2', 'qcow2', ['-o', 'extended_l2=on,cluster_size=128k']],
    ['qcow2', 'qcow2', ['-c']],
    ['vmdk', 'vmdk', []],
    ['vmdk', 'vmdk', ['-o', 'subformat=streamOptimized']],
    ['vdi', 'vdi', []],
    ['vdi', 'vdi', ['-o', 'static=on']],
    ['vhd', 'vpc', ['-o', 'force_size=on']],
    ['vhdx', 'vhdx', []],
  ])('detects truncation of a %s image (%s %j)', async (format, driver, options) => {
    const path = at(`image.${format}`);
    await run('qemu-img', ['convert', '-f', 'raw', '-O', driver, ...options, at('disk.raw'), path]);
    const { size } = await stat(path);
    expect(await imageFormatOf('disk.img', path)).toBe(format);
    expect(await endOf(path, format), 'a whole one').toBeUndefined();
    for (const part of [0.6, 0.5, 0.3]) {
      const cut = Math.floor(size * part);
      await copyFile(path, at('cut'));
      await truncate(at('cut'), cut);
      const end = await endOf(at('cut'), format);
      expect(end, `${part} of it`).toBeGreaterThan(cut);
      // The reported end may exceed the original size by up to one block, because the last block can be
      // partial.
      expect(end).toBeLessThanOrEqual(Math.max(size + 2 * MiB, cut + 1));
    }
  });

  it('derives the expected size of a raw disk from its partition table', async () => {
    const path = at('parted.raw');
    const head = Buffer.alloc(1024);
    head.write('EFI PART', 512, 'latin1');
    head.writeBigUInt64LE(BigInt((8 * MiB) / 512 - 1), 512 + 32);
    await writeFile(path, head);
    await truncate(path, 8 * MiB);
    expect(await endOf(path, 'raw')).toBeUndefined();
    await truncate(path, 5 * MiB);
    expect(await endOf(path, 'raw')).toBe(8 * MiB);
    await writeFile(path, bootSector(2048, 6144));
    await truncate(path, 4 * MiB);
    expect(await endOf(path, 'raw')).toBeUndefined();
    await truncate(path, 3 * MiB);
    expect(await endOf(path, 'raw')).toBe(4 * MiB);
  });

  it('does not mistake file system boot code or garbage for a partition table', async () => {
    const floppy = bootSector(0x77777777, 0x77777777);
    floppy.write('FAT12   ', 54, 'latin1');
    await writeFile(at('floppy.img'), floppy);
    expect(await endOf(at('floppy.img'), 'raw')).toBeUndefined();
    await writeFile(at('noise'), Buffer.alloc(4096, 0xff));
    expect(await endOf(at('noise'), 'raw')).toBeUndefined();
  });

  it('finishes quickly on a qcow2 image with circular table references', async () => {
    await run('qemu-img', ['create', '-q', '-f', 'qcow2', at('circle.qcow2'), '1T']);
    const file = await open(at('circle.qcow2'), 'r+');
    // Write an L1 table with 2 million entries that all point to the same offset.
    const table = Buffer.alloc(16 * MiB, Buffer.from('8000000000030000', 'hex'));
    await file.write(Buffer.from('00200000', 'hex'), 0, 4, 36);
    await file.write(table, 0, table.length, 3 * 65536);
    await file.close();
    const before = performance.now();
    await endOf(at('circle.qcow2'), 'qcow2');
    expect(performance.now() - before).toBeLessThan(3000);
  });
});

/** Builds an MBR with one partition of `count` sectors that begins at sector `start`. */
function bootSector(start: number, count: number): Buffer {
  const boot = Buffer.alloc(512);
  boot[450] = 0x83;
  boot.writeUInt32LE(start, 454);
  boot.writeUInt32LE(count, 458);
  boot.writeUInt16LE(0xaa55, 510);
  return boot;
}
