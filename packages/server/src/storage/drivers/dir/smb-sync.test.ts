/**
 * Checks that files are synced through a writable handle, because the kernel's SMB client ignores any other.
 *
 * @module-tag safety
 */
import { readFileSync } from 'node:fs';
import { type FileHandle, mkdtemp, open, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { fileSink } from '../../copy/streams/file-sink.ts';
import { fillImage } from '../../images/qemu-img.ts';
import { finalizeFile } from './dir-files.ts';

const raw = (filename: string) => ({ source: { driver: 'file', filename }, format: 'raw' }) as const;

it.each([
  ['finalizeFile', (path: string) => finalizeFile(path, 0o440, undefined)],
  ['fillImage', (path: string) => fillImage({ from: raw(`${path}-source`), to: raw(path), zeroed: false })],
  [
    'fileSink',
    (path: string) => {
      const { finish, close } = fileSink(path);
      return finish().finally(close);
    },
  ],
])('%s syncs through a writable handle', async (_name, write) => {
  const folder = await mkdtemp(join(tmpdir(), 'ryokan-sync-'));
  onTestFinished(async () => {
    vi.restoreAllMocks();
    await rm(folder, { recursive: true });
  });
  for (const name of ['disk', 'disk-source']) await writeFile(join(folder, name), Buffer.alloc(4096));
  const handle = await open(folder);
  await handle.close();
  let isFlushed = false;
  async function sync(this: FileHandle) {
    isFlushed ||= /^flags:\s+\d*[12]$/m.test(readFileSync(`/proc/self/fdinfo/${this.fd}`, 'utf8'));
  }
  for (const method of ['sync', 'datasync'] as const)
    vi.spyOn(Object.getPrototypeOf(handle) as FileHandle, method).mockImplementation(sync);
  await write(join(folder, 'disk'));
  expect(isFlushed).toBe(true);
});
