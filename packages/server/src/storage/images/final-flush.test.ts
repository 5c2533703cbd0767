/**
 * Tests that a copy fails if its data does not reach the disk, although qemu-img exits with status 0.
 *
 * @module-tag safety
 */
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import type { ImageSource } from '../core/driver.ts';
import { fillImage } from './qemu-img.ts';

let folder: string;
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'ryokan-flush-'));
});
afterEach(async () => {
  vi.unstubAllEnvs();
  await rm(folder, { recursive: true });
});

const rawFile = (filename: string): ImageSource => ({ source: { driver: 'file', filename }, format: 'raw' });

async function newFile(name: string): Promise<string> {
  await writeFile(join(folder, name), Buffer.alloc(65_536, name));
  return join(folder, name);
}

async function fakeQemuImg(script: string): Promise<void> {
  await writeFile(join(folder, 'qemu-img'), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  vi.stubEnv('PATH', `${folder}:${process.env.PATH}`);
}

it('rejects if a target behind a protocol driver cannot be flushed', async () => {
  const source = {
    driver: 'blkdebug',
    'inject-error.0.event': 'write_aio',
    'inject-error.0.iotype': 'flush',
    'image.filename': await newFile('to'),
  };
  // @ts-expect-error The product itself never uses the blkdebug driver.
  const to: ImageSource = { source, format: 'raw' };
  await expect(fillImage({ from: rawFile(await newFile('from')), to, zeroed: false })).rejects.toThrow(
    'Input/output error',
  );
});

it('rejects if a local target cannot be synced', async () => {
  await fakeQemuImg('exit 0');
  // fdatasync fails on /dev/null.
  await expect(fillImage({ from: rawFile('from'), to: rawFile('/dev/null'), zeroed: true })).rejects.toThrow(
    'could not be read or written',
  );
});

it('rejects if the qcow2 tables cannot be written when the image is closed', async () => {
  await fakeQemuImg("echo 'qemu-img: Failed to flush the L2 table cache: No space left on device' >&2");
  const to = rawFile(await newFile('to'));
  await expect(fillImage({ from: rawFile('from'), to, zeroed: true })).rejects.toMatchObject({
    code: 'no-space',
  });
});
