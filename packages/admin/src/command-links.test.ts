import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readlinkSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { linkInto } from './command-links.ts';

let root: string;
const at = (...parts: string[]) => join(root, ...parts);

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'ryokan-links-'));
  for (const folder of ['new/bin', 'new/dist', 'usr', 'local']) mkdirSync(at(folder), { recursive: true });
  writeFileSync(at('new/dist/cli.cjs'), '');
  for (const name of ['pct', 'qm']) symlinkSync('../dist/cli.cjs', at('new/bin', name));
});
afterEach(() => rmSync(root, { recursive: true }));

const link = () => linkInto({ target: at('local'), search: [at('local'), at('usr')] }, at('new/bin'));

test('links each command only once', () => {
  expect(link()).toEqual(['pct', 'qm']);
  expect(readlinkSync(at('local/qm'))).toBe(at('new/bin/qm'));
  expect(link()).toEqual([]);
});

test('leaves an unrelated program with the same name alone', () => {
  writeFileSync(at('usr/qm'), 'a mail program');
  symlinkSync('/bin/true', at('local/pct'));
  expect(link()).toEqual([]);
  expect(readdirSync(at('local'))).toEqual(['pct']);
});

test('replaces a link to a checkout that no longer exists', () => {
  symlinkSync(at('old/bin/qm'), at('local/qm'));
  expect(link()).toEqual(['pct', 'qm']);
  expect(readlinkSync(at('local/qm'))).toBe(at('new/bin/qm'));
});
