/** Tests reading a disk image directly, bypassing QEMU, while the guest keeps writing. */

import { existsSync } from 'node:fs';
import { mkdtemp, open, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { OverwriteBuffer } from '../../guests/qemu/point-in-time/overwrite-buffer.ts';
import { run } from '../../host/process/exec.ts';
import { chunkSize, sha256 } from '../../storage/datastore/index-file.ts';
import { RateLimit } from '../../util/rate-limit.ts';
import { storeDisk } from './store-disk.ts';

const size = 3.5 * chunkSize;
const filled = (...values: readonly number[]) =>
  Buffer.concat(values.map((value) => Buffer.alloc(chunkSize, value))).subarray(0, size);

/** Returns an `extents` function that reports every chunk as zero except the given ones. */
const extentsOf =
  (...chunks: readonly number[]) =>
  async (offset: number) => {
    const chunk = Math.floor(offset / chunkSize);
    return [{ length: Math.min(chunkSize, size - offset), zero: !chunks.includes(chunk) }];
  };

const sink = { reuse: async () => false, insert: async (_digest: string, data: Buffer) => data.length };
const signal = new AbortController().signal;
const limit = new RateLimit(undefined);

test.each([1, 3])('limits concurrent reads to %i with that many workers', async (workers) => {
  let [reads, peakReads] = [0, 0];
  const disk = {
    size,
    extents: extentsOf(0, 1, 2, 3),
    async read() {
      peakReads = Math.max(peakReads, ++reads);
      await sleep(50);
      reads--;
    },
  };
  await storeDisk(disk, sink, { limit, workers, depth: 8, signal, onBytes() {} });
  expect(peakReads).toBe(workers);
});

test('stores a nearly empty disk of 16 TiB in a number of steps that follows its data', async () => {
  const hugeSize = 2 ** 44 + 512;
  const dataOffset = 2 ** 43;
  const disk = {
    size: hugeSize,
    extents: async (offset: number, length: number) => [
      offset === dataOffset
        ? { length: 1, zero: false }
        : { length: offset < dataOffset ? Math.min(length, dataOffset - offset) : length, zero: true },
    ],
    read: async (_offset: number, target: Buffer) => void target.fill(1),
  };
  const steps: number[] = [];
  const order = new OverwriteBuffer(hugeSize, { maxBytes: chunkSize, maxWaitMs: 1000, onStall() {} });
  const { index } = await storeDisk(disk, sink, {
    limit,
    workers: 2,
    signal,
    order,
    onBytes: (bytes) => steps.push(bytes),
  });
  expect(steps.length).toBe(1);
  const zeros = sha256(Buffer.alloc(chunkSize));
  expect([...index.runs()].map(({ offset, digest }) => [offset, digest])).toEqual([
    [0, zeros],
    [dataOffset, sha256(Buffer.alloc(chunkSize, 1))],
    [dataOffset + chunkSize, zeros],
    [2 ** 44, sha256(Buffer.alloc(512))],
  ]);
}, 60_000);

test('stores the point-in-time content and rereads only the chunks that the guest has written since', async () => {
  const folder = await mkdtemp('/tmp/ryokan-store-disk-');
  try {
    const pointInTime = filled(1, 2, 0, 4);
    const path = join(folder, 'image');
    // After the backup started, the guest wrote to the second chunk and to the hole.
    await writeFile(path, filled(1, 9, 9, 4));
    const rereadChunks: number[] = [];
    const disk = {
      size,
      extents: extentsOf(0, 1, 3),
      async read(offset: number, target: Buffer) {
        rereadChunks.push(offset / chunkSize);
        pointInTime.copy(target, 0, offset, offset + target.length);
      },
    };
    let isOpen = true;
    const later = async () => ({ extents: extentsOf(1, 2), close: () => (isOpen = false) });
    const options = { limit, workers: 6, signal, onBytes() {} };
    const { index } = await storeDisk(disk, sink, { ...options, direct: { path, later } });
    expect(rereadChunks).toEqual([1]);
    expect(isOpen).toBe(false);
    for (let chunk = 0; chunk < index.count; chunk++) {
      const begin = index.offsetOf(chunk);
      const wanted = sha256(pointInTime.subarray(begin, begin + index.lengthOf(chunk)));
      expect([chunk, index.digest(chunk).toString('hex')]).toEqual([chunk, wanted.toString('hex')]);
    }
  } finally {
    await rm(folder, { recursive: true });
  }
});

test('reads the rest of a partial last sector as zeros, and rejects a file that lacks a whole sector', async ({
  onTestFinished,
}) => {
  const folder = await mkdtemp('/tmp/ryokan-store-disk-');
  onTestFinished(() => rm(folder, { recursive: true }));
  const path = join(folder, 'image');
  const disk = { size, extents: extentsOf(0, 1, 2, 3), read: () => Promise.reject(new Error('unused')) };
  const direct = { path, later: async () => ({ extents: extentsOf(), close() {} }) };
  const backUpWithout = async (bytes: number) => {
    await writeFile(path, Buffer.alloc(size - bytes, 1));
    return storeDisk(disk, sink, { limit, workers: 1, signal, onBytes() {}, direct });
  };
  const { index } = await backUpWithout(511);
  expect(index.digest(3)).toEqual(sha256(Buffer.alloc(chunkSize / 2, 1).fill(0, chunkSize / 2 - 511)));
  await expect(backUpWithout(512)).rejects.toThrow('is shorter than the disk');
});

test.skipIf(process.getuid?.() !== 0 || !existsSync('/dev/loop-control'))(
  'stores the data on a block device even if its page cache is stale',
  async ({ onTestFinished }) => {
    const folder = await mkdtemp('/tmp/ryokan-store-disk-');
    onTestFinished(() => rm(folder, { recursive: true }));
    const image = join(folder, 'image');
    await writeFile(image, filled(1, 1, 1, 1));
    const path = (await run('losetup', ['--find', '--show', image])).stdout.trim();
    onTestFinished(async () => void (await run('losetup', ['--detach', path])));
    // The kernel keeps the cache as long as a process, such as QEMU, has the device open.
    const holder = await open(path, 'r');
    onTestFinished(() => holder.close());
    const disk = { size, extents: extentsOf(0, 1, 2, 3), read: () => Promise.reject(new Error('unused')) };
    const direct = { path, later: async () => ({ extents: extentsOf(), close() {} }) };
    const backUp = () => storeDisk(disk, sink, { limit, workers: 1, signal, onBytes() {}, direct });
    await backUp();
    // A write to the backing file bypasses the device's cache, like an asynchronous O_DIRECT write during a read.
    await writeFile(image, filled(2, 2, 2, 2), { flag: 'r+' });
    const { index } = await backUp();
    expect(index.digest(1).toString('hex')).toBe(sha256(Buffer.alloc(chunkSize, 2)).toString('hex'));
  },
);
