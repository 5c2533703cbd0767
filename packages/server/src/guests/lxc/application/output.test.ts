import { appendFileSync, mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { dataPaths } from '../../../host/paths.ts';
import { prepareOutput, readOutput } from './output.ts';

let folder: string;
let path: string;
const prepare = (uid: string) => prepareOutput(dataPaths(folder), 100, { meta: `uid=${uid}` });
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'ryokan-output-'));
  path = prepare('a');
});
afterEach(() => rmSync(folder, { recursive: true }));

it('returns the last lines without colors and control characters', () => {
  writeFileSync(path, 'one\r\n\x1b[31mtwo\x1b[0m\r\n\x07three');
  expect(readOutput(path, { lines: 2 }).text).toBe('two\nthree');
});

it('continues across a rotation that splits a character, without loss or repetition', () => {
  const bytes = Buffer.from('b日本');
  writeFileSync(path, 'a');
  const first = readOutput(path, {});
  appendFileSync(path, bytes.subarray(0, 3));
  const second = readOutput(path, { cursor: first.cursor });
  renameSync(path, `${path}.1`);
  writeFileSync(path, bytes.subarray(3));
  const third = readOutput(path, { cursor: second.cursor });
  expect([first, second, third, readOutput(path, third)].map(({ text }) => text)).toEqual([
    'a',
    'b',
    '日本',
    '',
  ]);
});

it('does not show the log of an earlier guest with the same VMID, and removes it', () => {
  writeFileSync(path, 'secret');
  expect(readOutput(prepare('a'), {}).text).toBe('secret');
  expect([readOutput(prepare('b'), {}).text, readOutput(path, {}).text]).toEqual(['', '']);
});
