/** Tests a VM archive from the disks to the compressed file. */
import { randomBytes } from 'node:crypto';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { partial } from '@ryokan/api/testing/partial.ts';
import { expect, onTestFinished, test, vi } from 'vitest';
import type { VmContent } from '../../guests/qemu/point-in-time/read-vm.ts';
import { run } from '../../host/process/exec.ts';
import type { NbdClient } from '../../storage/images/nbd/client.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { RateLimit } from '../../util/rate-limit.ts';
import { CompressedFile, type Compression } from '../core/compress.ts';
import { archiveVm } from './archive-vm.ts';
import { withVmSource } from './vm-source.ts';

const mib = 1024 ** 2;
const signal = new AbortController().signal;
/** Incompressible data, text with zero blocks and a short tail, followed by unallocated space. */
const content = Buffer.concat([randomBytes(5 * mib), Buffer.alloc(7 * mib + 700, 'text')]);
content.fill(0, 6 * mib + 100, 7 * mib);
const sizes = { scsi0: content.length, scsi1: 1100 * mib };

async function archive(compression: Compression, limit = new RateLimit(undefined)): Promise<string> {
  const folder = await mkdtemp('/var/tmp/ryokan-archive-');
  onTestFinished(() => rm(folder, { recursive: true }));
  const vm: VmContent = {
    disks: Object.keys(sizes).map((key) => ({ key, volid: key })),
    open: ({ key }, work) =>
      work(
        partial<NbdClient>({
          size: sizes[key as keyof typeof sizes],
          extents: async (offset, length) =>
            key === 'scsi1' && offset === 0
              ? [{ length: 65_536, zero: false }]
              : [{ length, zero: key === 'scsi1' }],
          read: async (offset, target) => void content.copy(target, 0, offset),
        }),
      ),
  };
  const path = join(folder, 'archive');
  const output = await CompressedFile.create(path, {
    compression,
    threads: 3,
    ionice: 7,
    hasIndependentParts: true,
  });
  const files = [{ name: 'qemu-server.conf', data: Buffer.from('memory: 512\n') }];
  const task = partial<TaskContext>({ signal, progress() {}, log() {} });
  await archiveVm(100, vm, files, output, { limit, workers: 6 }, task);
  await output.finish();
  await output.close();
  return path;
}

async function restore(path: string): Promise<Buffer> {
  const disk = Buffer.alloc(content.length, 0xee);
  const data = async (offset: number, bytes: Buffer) => void bytes.copy(disk, offset);
  const nothing = async (offset: number, length: number) => void disk.fill(0, offset, offset + length);
  const targets = new Map([['drive-scsi0', { data, part: data, nothing }]]);
  await withVmSource(path, signal, (source) => source.fill(targets, async () => {}));
  return disk;
}

test.each(['zstd', 'gzip', 'none'] as const)(
  'restores a disk from an archive with %s',
  async (compression) => {
    expect((await restore(await archive(compression))).equals(content)).toBe(true);
  },
);

test('detects a changed byte and a missing frame in a zstd archive', async () => {
  const path = await archive('zstd');
  expect((await run('zstd', ['--list', path])).stdout).toContain('XXH64');
  const bytes = await readFile(path);
  await writeFile(path, bytes.subarray(0, bytes.lastIndexOf(Buffer.from('28b52ffd', 'hex'))));
  await expect(restore(path)).rejects.toThrow('are missing');
  const place = bytes.indexOf(content.subarray(mib, mib + 16));
  bytes.writeUInt8(bytes.readUInt8(place) ^ 1, place);
  await writeFile(path, bytes);
  await expect(restore(path)).rejects.toThrow('damaged');
});

test('does not count the holes of a chunk toward the bandwidth limit', async () => {
  const limit = new RateLimit(undefined);
  const throttle = vi.spyOn(limit, 'throttle');
  await archive('none', limit);
  expect(throttle.mock.calls.reduce((sum, [bytes]) => sum + bytes, 0)).toBe(content.length + 65_536);
});
