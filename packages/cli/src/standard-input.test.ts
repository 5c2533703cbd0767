/** @module-tag safety */
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { afterAll, expect, it } from 'vitest';
import { withSavedInput } from './standard-input.ts';

const folder = mkdtempSync(join(tmpdir(), 'ryokan-stdin-'));
afterAll(() => rmSync(folder, { recursive: true }));
const system = { env: { TMPDIR: folder }, onInterrupt: () => () => {} };
const restore = (...parts: Buffer[]) =>
  withSavedInput(system, Readable.from(parts), 'stdin.tar', (path) => readFile(path));

const header = Buffer.alloc(512);
header.write('ustar', 257);
const member = [header, Buffer.alloc(1024, 'x')];

it('passes the whole input as a file and removes it afterwards', async () => {
  const parts = [...member, Buffer.alloc(1024)];
  expect(await restore(...parts)).toEqual(Buffer.concat(parts));
  expect(readdirSync(folder)).toEqual([]);
});

it('refuses empty input and a tar archive that ends between two files', async () => {
  await expect(restore()).rejects.toThrow('empty');
  await expect(restore(...member)).rejects.toThrow('incomplete');
  expect(readdirSync(folder)).toEqual([]);
});
