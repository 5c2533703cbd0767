/**
 * Checks the images that the qcow2 writer produces with qemu-img.
 * @module-tag safety
 */
import { createCipheriv } from 'node:crypto';
import { mkdtemp, open, rm, stat, truncate, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { seededRandom } from '@ryokan/api/testing/random.fixture.ts';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { run } from '../../../host/process/exec.ts';
import { Qcow2Writer } from './qcow2.ts';
import { VolumeFile } from './volume-file.ts';

const [kib, mib, gib] = [1024, 1024 ** 2, 1024 ** 3];
let folder: string;
let image: string;
let expected: string;

beforeEach(async () => {
  folder = await mkdtemp('/var/tmp/ryokan-qcow2-');
  [image, expected] = [join(folder, 'disk.qcow2'), join(folder, 'expected.raw')];
});
afterEach(() => rm(folder, { recursive: true }));

async function create(size: number, ...options: string[]) {
  await run('qemu-img', ['create', '-q', '-f', 'qcow2', ...options, image, String(size)]);
  await writeFile(expected, '');
  await truncate(expected, size);
}

const bytesFor = (offset: number, length: number) =>
  createCipheriv('aes-128-ctr', Buffer.alloc(16), Buffer.from(String(offset).padStart(16))).update(
    Buffer.alloc(length),
  );

/** Writes the ranges concurrently to the image, and to the raw file that it must equal. */
async function write(writer: Qcow2Writer, ranges: readonly (readonly [number, number])[]) {
  const raw = await open(expected, 'r+');
  await Promise.all(
    ranges.map(async ([offset, length]) => {
      const data = bytesFor(offset, length);
      await Promise.all([writer.write(offset, data), raw.write(data, 0, length, offset)]);
    }),
  ).finally(() => raw.close());
}

async function fill(...batches: (readonly [number, number])[][]) {
  const file = await VolumeFile.open(image, true);
  const writer = (await Qcow2Writer.open(file)) as Qcow2Writer;
  for (const ranges of batches) await write(writer, ranges);
  await writer.flush();
  await file.close();
}

async function expectValidImage() {
  expect((await run('qemu-img', ['check', image])).stdout).toContain('No errors were found');
  expect((await run('qemu-img', ['compare', '-f', 'qcow2', '-F', 'raw', image, expected])).stdout).toContain(
    'identical',
  );
}

test.each([
  [1, 'off'],
  [2, 'off'],
  [3, 'metadata'],
])('writes random ranges with the seed %i and preallocation %s', async (seed, preallocation) => {
  const random = seededRandom(seed);
  const size = gib + 1536;
  await create(size, '-o', `preallocation=${preallocation}`);
  const ranges: [number, number][] = [[size - 700, 700]];
  // These offsets are at the start of the disk and just before the second L2 table.
  for (let offset of [0, 510 * mib])
    for (let count = 0; count < 40; count++) {
      const length = 1 + Math.floor(random() ** 3 * 400 * kib);
      ranges.splice(Math.floor(random() * ranges.length), 0, [offset, length]);
      offset += length + (random() < 0.5 ? 0 : Math.floor(random() * 200 * kib));
    }
  // The second writer continues the image, as a resumed import does.
  await fill(ranges.slice(0, 20), ranges.slice(20, 50));
  await fill(ranges.slice(40));
  await expectValidImage();
});

test('allocates only the clusters that hold data', async () => {
  await create(32 * gib);
  await fill([[5 * gib, mib]]);
  expect((await stat(image)).size).toBeLessThan(1.5 * mib);
});

test.each([2 * gib - 192 * kib, 2 * gib - 64 * kib, 6 * gib])(
  'adds a refcount block when the file grows from %i bytes',
  async (fileBytes) => {
    await create(gib);
    // The clusters of this hole are free, and stand in for data.
    await truncate(image, fileBytes);
    await fill([[0, 128 * kib]], [[mib, 256 * kib]]);
    await expectValidImage();
  },
);

test('writes to more L2 tables than it caches', async () => {
  await create(150 * gib);
  const starts = Array.from({ length: 300 }, (_, table) => table * 512 * mib);
  await fill(
    starts.map((start) => [start, 512]),
    starts.slice(0, 10).map((start) => [start + 4 * kib, 64 * kib]),
  );
  await expectValidImage();
});

test('leaves a valid image with the flushed data if any subset of the later writes is lost', async () => {
  await create(2 * gib);
  await truncate(image, 2 * gib - 320 * kib);
  await fill([[0, 64 * kib]]);
  const crashed = join(folder, 'crashed.qcow2');
  const durable = join(folder, 'durable.qcow2');
  const copy = (from: string, to: string) => run('cp', ['--sparse=always', from, to]);
  await copy(image, durable);
  const file = await VolumeFile.open(image, false);
  let unflushed: [number, Buffer][] = [];
  let crashes = 0;
  const writer = (await Qcow2Writer.open({
    read: (...args) => file.read(...args),
    size: () => file.size(),
    truncate: (size) => file.truncate(size),
    async write(offset, data) {
      unflushed.push([offset, Buffer.from(data)]);
      await file.write(offset, data);
    },
    async flush() {
      // A table that refers to a lost write is the worst case, so one surviving write at a time covers all subsets.
      for (const [offset, data] of unflushed) {
        await copy(durable, crashed);
        const handle = await open(crashed, 'r+');
        await handle.write(data, 0, data.length, offset).finally(() => handle.close());
        // 3 reports leaked clusters, which only waste space.
        await run('qemu-img', ['check', crashed], { okCodes: [0, 3] });
        crashes++;
      }
      unflushed = [];
      await copy(image, durable);
    },
  })) as Qcow2Writer;
  await write(writer, [
    [64 * kib, 64 * kib],
    [gib, 256 * kib],
  ]);
  await writer.flush();
  await file.close();
  expect(crashes).toBeGreaterThanOrEqual(8);
  await expectValidImage();
});

test.each([
  ['subclusters', ['-o', 'extended_l2=on']],
  ['other clusters', ['-o', 'cluster_size=128k']],
  ['other refcounts', ['-o', 'refcount_bits=8']],
  ['version 2', ['-o', 'compat=0.10']],
  ['a backing file', ['-u', '-b', 'base', '-F', 'raw']],
])('declines an image with %s', async (_name, options) => {
  await create(mib, ...options);
  const file = await VolumeFile.open(image, false);
  expect(await Qcow2Writer.open(file).finally(() => file.close())).toBeUndefined();
});
