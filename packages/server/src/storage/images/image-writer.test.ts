/** Tests writing a new image. */
import { randomBytes } from 'node:crypto';
import { existsSync } from 'node:fs';
import { mkdtemp, readFile, rm, stat, truncate, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { withPooledBuffer } from '../../host/native/buffer-pool.ts';
import { run } from '../../host/process/exec.ts';
import { type NewImage, withNewImage } from './image-writer.ts';
import { VolumeFile } from './writer/volume-file.ts';

// /dev/shm covers the case with no backing disk, where early writeback is not possible.
test.each(['/var/tmp', '/dev/shm'])(
  'writes data of any size and offset to an image in %s',
  async (parentDir) => {
    const folder = await mkdtemp(join(parentDir, 'ryokan-image-'));
    const filename = join(folder, 'disk.raw');
    const size = 3 * 1024 ** 2 + 512;
    const expected = Buffer.alloc(size);
    await writeFile(filename, '');
    await truncate(filename, size);
    const whole = randomBytes(1024 ** 2);
    const pieces: [number, Buffer][] = [
      [0, whole],
      // Include a write that is not page-aligned and one at the end of the disk.
      [1024 ** 2, randomBytes(4096)],
      [1024 ** 2 + 5000, randomBytes(4096)],
      [size - 4608, whole.subarray(0, 4608)],
    ];
    const options = { name: 'disk', run: folder, signal: new AbortController().signal, undo: () => {} };
    const image = { source: { driver: 'file', filename }, format: 'raw' } as const;
    await withNewImage(image, true, options, async (disk) => {
      await Promise.all(pieces.map(([offset, data]) => disk.write(offset, data)));
    });
    for (const [offset, data] of pieces) data.copy(expected, offset);
    expect((await readFile(filename)).equals(expected)).toBe(true);
    await rm(folder, { recursive: true });
  },
);

test('names the image that is full when several are open', async () => {
  const withDevice = (filename: string, work: (disk: NewImage) => Promise<void>) => {
    const options = { name: filename, run: '', signal: new AbortController().signal, undo: () => {} };
    return withNewImage({ source: { driver: 'file', filename }, format: 'raw' }, true, options, work);
  };
  await expect(
    withDevice('/dev/full', (full) => withDevice('/dev/null', () => full.write(0, Buffer.alloc(1)))),
  ).rejects.toThrow("the storage of '/dev/full' is full");
});

test.each([
  ['directly', 'raw'],
  ['through qemu-nbd', 'vmdk'],
] as const)(
  'does not blame an image that is written %s for another full file system',
  async (_title, format) => {
    const folder = await newFolder();
    const filename = join(folder, 'disk');
    await run('qemu-img', ['create', '-f', format, filename, '1M']);
    const image = { source: { driver: 'file', filename }, format } as const;
    await expect(
      withNewImage(image, true, optionsIn(folder), () => writeFile('/dev/full', 'x')),
    ).rejects.toMatchObject({ code: 'ENOSPC' });
  },
);

test('names a full image that is written through qemu-nbd, and keeps the cause', async () => {
  const source = {
    driver: 'blkdebug',
    'inject-error.0.event': 'none',
    'inject-error.0.iotype': 'write',
    'inject-error.0.errno': 28,
    'image.driver': 'null-co',
  };
  await expect(
    // @ts-expect-error No storage uses the driver that injects errors.
    withNewImage({ source, format: 'raw' }, true, optionsIn(await newFolder()), (disk) =>
      disk.write(0, Buffer.alloc(512, 1)),
    ),
  ).rejects.toMatchObject({
    code: 'no-space',
    message: "the storage of 'disk' is full",
    cause: { code: 'ENOSPC' },
  });
});

test('allocates nothing for the zeros of a new image that is too large to be written directly', async () => {
  const folder = await newFolder();
  const filename = join(folder, 'disk');
  await run('qemu-img', ['create', '-f', 'qcow2', filename, '16T']);
  const { size } = await stat(filename);
  const image = { source: { driver: 'file', filename }, format: 'qcow2' } as const;
  await withNewImage(image, true, optionsIn(folder), (disk) => disk.writeZeroes(0, 1024 ** 3));
  expect((await stat(filename)).size).toBe(size);
});

test('reports why qemu-nbd cannot open an image', async () => {
  const folder = await newFolder();
  const image = { source: { driver: 'file', filename: join(folder, 'gone') }, format: 'vmdk' } as const;
  await expect(withNewImage(image, true, optionsIn(folder), async () => {})).rejects.toThrow(
    /'disk' could not .*No such file/,
  );
});

async function newFolder() {
  const folder = await mkdtemp('/var/tmp/ryokan-image-');
  onTestFinished(() => rm(folder, { recursive: true }));
  return folder;
}

const optionsIn = (run: string) => ({ name: 'disk', run, signal: new AbortController().signal, undo() {} });

test.skipIf(process.getuid?.() !== 0 || !existsSync('/dev/loop-control')).each([true, false])(
  'replaces the old data of a block device with data and zeros (bypassing the cache: %s)',
  async (bypassesCache) => {
    const folder = await newFolder();
    const backing = join(folder, 'device');
    const expected = Buffer.alloc(4 * 1024 ** 2, 0xee);
    await writeFile(backing, expected);
    const filename = (await run('losetup', ['--find', '--show', backing])).stdout.trim();
    onTestFinished(async () => void (await run('losetup', ['--detach', filename])));
    const image = { source: { driver: 'host_device', filename }, format: 'raw' } as const;
    await withNewImage(image, false, { ...optionsIn(folder), bypassesCache }, (disk) =>
      withPooledBuffer(async (memory) => {
        randomBytes(1024 ** 2).copy(memory);
        const write = (offset: number, length: number) => {
          memory.copy(expected, offset, 0, length);
          return disk.write(offset, memory.subarray(0, length));
        };
        const zero = (offset: number, length: number) => {
          expected.fill(0, offset, offset + length);
          return disk.writeZeroes(offset, length);
        };
        await Promise.all([write(0, 1024 ** 2), zero(1024 ** 2, 65_536), write(2 * 1024 ** 2, 8192)]);
        await Promise.all([zero(3_000_000, 200_000), write(3_200_000, 100), zero(3_200_100, 50)]);
      }),
    );
    expect((await readFile(backing)).equals(expected)).toBe(true);
  },
);

test.each([
  ['directly', []],
  ['through QEMU', ['-o', 'cluster_size=128k']],
])('writes a qcow2 image %s', async (_how, creation) => {
  const folder = await newFolder();
  const [filename, raw] = [join(folder, 'disk.qcow2'), join(folder, 'disk.raw')];
  await run('qemu-img', ['create', '-q', '-f', 'qcow2', ...creation, filename, '1M']);
  const data = randomBytes(1024 ** 2);
  const image = { source: { driver: 'file', filename }, format: 'qcow2' } as const;
  await withNewImage(image, true, optionsIn(folder), (disk) => disk.write(0, data));
  await run('qemu-img', ['convert', '-f', 'qcow2', filename, raw]);
  expect((await readFile(raw)).equals(data)).toBe(true);
});

test('writes nothing while the storage is almost full', async () => {
  const folder = await newFolder();
  const filename = join(folder, 'disk.raw');
  await writeFile(filename, 'old');
  const abort = new AbortController();
  const mustWait = async () => {
    setTimeout(() => abort.abort(new Error('aborted')), 50);
    return true;
  };
  const image = { source: { driver: 'file', filename }, format: 'raw', mustWait } as const;
  await expect(
    withNewImage(image, true, { ...optionsIn(folder), signal: abort.signal }, (disk) =>
      Promise.all([0, 1].map((offset) => disk.write(offset, Buffer.from('n')))),
    ),
  ).rejects.toThrow(/aborted/);
  expect(await readFile(filename, 'utf8')).toBe('old');
});

test('stops zeroing a large volume soon after an abort', async () => {
  const folder = await newFolder();
  const filename = join(folder, 'disk.raw');
  await writeFile(filename, '');
  const abort = new AbortController();
  const zeroing = vi.spyOn(VolumeFile.prototype, 'writeZeroes').mockImplementation(async () => abort.abort());
  onTestFinished(() => zeroing.mockRestore());
  const image = { source: { driver: 'file', filename }, format: 'raw' } as const;
  await expect(
    withNewImage(image, false, { ...optionsIn(folder), signal: abort.signal }, (disk) =>
      Promise.all([0, 1, 2, 3].map((gib) => disk.writeZeroes(gib * 1024 ** 3, 1024 ** 3))),
    ),
  ).rejects.toThrow(/abort/);
  expect(zeroing.mock.calls.reduce((sum, [, length]) => sum + length, 0)).toBeLessThanOrEqual(
    128 * 1024 ** 2,
  );
});
