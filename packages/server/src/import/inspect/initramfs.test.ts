import { mkdtempSync, rmSync, writeSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { partial } from '@ryokan/api/testing/partial.ts';
import { afterAll, expect, test } from 'vitest';
import type { GuestFileSystem } from './guest-files.ts';
import { modulesIn } from './initramfs.ts';
import { mutationsOf } from './testing/mutate.fixture.ts';

const scratch = mkdtempSync(join(tmpdir(), 'ryokan-initramfs-'));
afterAll(() => rmSync(scratch, { recursive: true }));

const padded = (text: string) => text.padEnd(Math.ceil(text.length / 4) * 4, '\0');
const field = (number: number) => number.toString(16).padStart(8, '0');
const cpio = (files: Record<string, string>) =>
  Buffer.from(
    Object.entries({ ...files, 'TRAILER!!!': '' })
      .map(([name, data]) => {
        const numbers = [0, 0, 0, 0, 0, 0, data.length, 0, 0, 0, 0, name.length + 1, 0];
        return padded(`070701${numbers.map(field).join('')}${name}\0`) + padded(data);
      })
      .join(''),
  );

function modules(image: Buffer) {
  const files = partial<GuestFileSystem>({ copy: async (_path, _max, fd) => void writeSync(fd, image) });
  return modulesIn(files, '/initrd.img', { scratch, signal: new AbortController().signal });
}

const plain = cpio({ 'lib/ahci.ko.xz': 'abc', 'lib/modules.order': 'kernel/vmw_pvscsi.ko\n' });

test('lists the modules that are present, but not those that an index names', async () => {
  expect(await modules(plain)).toEqual(new Set(['ahci']));
});

// The sandbox of the decompressor needs root.
test.runIf(process.getuid?.() === 0)('reads a compressed archive that follows a plain one', async () => {
  const image = Buffer.concat([plain, Buffer.alloc(2000), gzipSync(cpio({ 'lib/virtio-scsi.ko': '' }))]);
  expect(await modules(image)).toEqual(new Set(['ahci', 'virtio_scsi']));
  expect(await modules(image.subarray(0, -20))).toBeUndefined();
});

test('does not take a missing file or an unknown format for an initramfs without drivers', async () => {
  expect([await modules(Buffer.alloc(0)), await modules(Buffer.from('unknown'))]).toEqual([
    undefined,
    undefined,
  ]);
});

test('returns only module names from damaged archives', async () => {
  for (const bytes of mutationsOf(plain, 200))
    expect([...((await modules(bytes)) ?? [])].join('')).toMatch(/^\w*$/);
});
