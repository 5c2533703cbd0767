import { mkdir, mkdtemp, readdir, rm, stat, truncate, utimes, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import type { TaskContext } from '../../tasks/task.ts';
import { removeUnpacked, unpackDisk, withUnpackedDisk } from './unpacked-disk.ts';
import { clusterSize } from './vma/layout.ts';
import { VmaWriter } from './vma/writer.ts';

let run: string;
beforeAll(async () => {
  run = await mkdtemp(join(tmpdir(), 'ryokan-unpacked-'));
});
afterAll(() => rm(run, { recursive: true }));

it('removes unused images but keeps those that a task is still writing', async () => {
  const folder = join(run, 'unpacked');
  await mkdir(folder, { recursive: true });
  const now = Date.now();
  for (const [name, age] of [
    ['old', 20],
    ['new', 5],
    ['.staging-1', 20],
  ] as const) {
    await writeFile(join(folder, name), '');
    const time = new Date(now - age * 60_000);
    await utimes(join(folder, name), time, time);
  }
  await removeUnpacked(run, now - 15 * 60_000);
  expect((await readdir(folder)).sort()).toEqual(['.staging-1', 'new']);
});

it('rejects with instructions when the disk has not been unpacked', async () => {
  const archive = join(run, 'vzdump-qemu-100-2026_12_01-01_00_00.vma');
  await writeFile(archive, '');
  await expect(withUnpackedDisk(run, archive, 'drive-scsi0', async () => {})).rejects.toMatchObject({
    code: 'state',
    text: { id: 'backup.notUnpacked' },
  });
});

/** Returns a fake task that records the paths of its undo steps in `undone`. */
function taskOf(
  undone: unknown[],
  signal = new AbortController().signal,
  progress: TaskContext['progress'] = () => {},
): TaskContext {
  const nothing = () => {};
  return {
    upid: '',
    user: 'root@pam',
    signal,
    log: nothing,
    warn: nothing,
    progress,
    keep: nothing,
    rollBack: async () => {},
    undo: (_name, { path }) => void undone.push(path),
  };
}

/** Writes an archive with two 64 MiB disks. The second disk has data in its first and last cluster. */
async function writeArchive(path: string): Promise<void> {
  const clusters = 1024;
  const parts: Buffer[] = [];
  const devices = [0, 1].map((index) => ({ name: `drive-scsi${index}`, size: clusters * clusterSize }));
  const files = [{ name: 'qemu-server.conf', data: Buffer.from('memory: 512\n') }];
  const writer = await VmaWriter.begin({ files, devices }, 1_700_000_000, async (bytes) => {
    parts.push(Buffer.from(bytes));
  });
  await writer.data(1, 0, Buffer.alloc(clusterSize, 1));
  await writer.zeros(0, 0, clusters);
  await writer.zeros(1, 1, clusters - 2);
  await writer.data(1, clusters - 1, Buffer.alloc(clusterSize, 2));
  await writer.finish();
  await writeFile(path, Buffer.concat(parts));
}

it('unpacks a single disk into a sparse image', async () => {
  const own = join(run, 'whole');
  const archive = join(run, 'vzdump-qemu-101-2026_12_01-01_00_00.vma');
  await writeArchive(archive);
  await unpackDisk(own, archive, 'drive-scsi1', taskOf([]));
  const bytes = await withUnpackedDisk(own, archive, 'drive-scsi1', async ({ size, read }) =>
    Promise.all([0, clusterSize, size - clusterSize].map(async (at) => (await read(at, 1))[0])),
  );
  expect(bytes).toEqual([1, 0, 2]);
  const [image = ''] = await readdir(join(own, 'unpacked'));
  expect((await stat(join(own, 'unpacked', image))).blocks * 512).toBeLessThan(4 * clusterSize);
  await expect(unpackDisk(own, archive, 'drive-scsi7', taskOf([]))).rejects.toThrow(/drive-scsi7/);
});

it('does not use a partial image when the archive is truncated', async () => {
  const own = join(run, 'damaged');
  const archive = join(run, 'vzdump-qemu-102-2026_12_01-01_00_00.vma');
  await writeArchive(archive);
  await truncate(archive, (await stat(archive)).size - 4096);
  const undone: unknown[] = [];
  await expect(unpackDisk(own, archive, 'drive-scsi1', taskOf(undone))).rejects.toThrow(/damaged/);
  const left = await readdir(join(own, 'unpacked'));
  expect(left.map((name) => join(own, 'unpacked', name))).toEqual(undone);
});

it('aborts when its task is stopped and starts over on the next attempt', async () => {
  const own = join(run, 'stopped');
  const archive = join(run, 'vzdump-qemu-103-2026_12_01-01_00_00.vma');
  await writeArchive(archive);
  const stopping = new AbortController();
  const undone: unknown[] = [];
  const steps: number[] = [];
  const task = taskOf(undone, stopping.signal, (fraction) => {
    steps.push(fraction);
    stopping.abort();
  });
  await expect(unpackDisk(own, archive, 'drive-scsi1', task)).rejects.toThrow();
  expect(steps[0]).toBeLessThan(1);
  const left = await readdir(join(own, 'unpacked'));
  expect(left.map((name) => join(own, 'unpacked', name))).toEqual(undone);
  await unpackDisk(own, archive, 'drive-scsi1', taskOf([]));
  expect(await withUnpackedDisk(own, archive, 'drive-scsi1', async ({ size }) => size)).toBe(
    1024 * clusterSize,
  );
});
