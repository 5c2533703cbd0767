import { randomBytes } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { type FileHandle, open } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { spoolWriter } from './spool-writer.ts';

const piece = randomBytes(16 * 1024);
const pieces = (count: number) => Array.from({ length: count }, () => piece);
let folder: string;
let path: string;
let handles: FileHandle;

beforeEach(async () => {
  folder = mkdtempSync(join(tmpdir(), 'ryokan-spool-'));
  path = join(folder, 'upload');
  const handle = await open(folder);
  handles = Object.getPrototypeOf(handle);
  await handle.close();
});

afterEach(() => {
  vi.restoreAllMocks();
  rmSync(folder, { recursive: true });
});

it.each([
  [0, 0],
  [1, 1],
  [200, 4],
])('stores %d pieces with %d writes', async (count, writes) => {
  const writev = vi.spyOn(handles, 'writev');
  await pipeline(pieces(count), spoolWriter(path));
  expect(readFileSync(path).equals(Buffer.concat(pieces(count)))).toBe(true);
  expect(writev).toHaveBeenCalledTimes(writes);
});

it('writes the rest after a short write', async () => {
  vi.spyOn(handles, 'writev').mockImplementationOnce(async function (this: FileHandle, buffers) {
    return { buffers, bytesWritten: (await this.write(piece, 0, 100)).bytesWritten };
  });
  await pipeline(pieces(100), spoolWriter(path));
  expect(readFileSync(path).equals(Buffer.concat(pieces(100)))).toBe(true);
});

it.each([
  ['writev', 1],
  ['writev', 200],
  ['datasync', 4096],
] as const)('fails if %s fails with %d pieces', async (method, count) => {
  vi.spyOn(handles, method).mockRejectedValueOnce(new Error('disk failure'));
  await expect(pipeline(pieces(count), spoolWriter(path))).rejects.toThrow('disk failure');
});
