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
import { basename, join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { createLinks } from './command-links.ts';
import { removeOldLinks } from './old-service.ts';

let root: string;
const at = (...parts: string[]) => join(root, ...parts);

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'ryokan-links-'));
  for (const folder of ['new/dist', 'usr', 'local']) mkdirSync(at(folder), { recursive: true });
  writeFileSync(at('new/dist/cli.cjs'), '');
});
afterEach(() => rmSync(root, { recursive: true }));

const link = () =>
  createLinks(
    ['pct', 'qm'].map((name) => ({ path: at('local', name), program: at('new/dist/cli.cjs') })),
    [at('local'), at('usr')],
  ).map((path) => basename(path));

test('links each command only once', () => {
  expect(link()).toEqual(['pct', 'qm']);
  expect(readlinkSync(at('local/qm'))).toBe(at('new/dist/cli.cjs'));
  expect(link()).toEqual([]);
});

test('leaves an unrelated program with the same name alone', () => {
  writeFileSync(at('usr/qm'), 'a mail program');
  symlinkSync('/bin/true', at('local/pct'));
  removeOldLinks([at('usr/qm'), at('local/pct')]);
  expect(link()).toEqual([]);
  expect(readdirSync(at('local'))).toEqual(['pct']);
});

test.each(['old/dist/cli.cjs', 'old/bin/qm'])(
  'replaces a link to %s in a checkout that no longer exists',
  (target) => {
    symlinkSync(at(target), at('local/qm'));
    removeOldLinks([at('local/qm')]);
    expect(link()).toEqual(['pct', 'qm']);
    expect(readlinkSync(at('local/qm'))).toBe(at('new/dist/cli.cjs'));
  },
);

test('leaves the links of the Debian package alone', () => {
  symlinkSync('../new/dist/cli.cjs', at('local/qm'));
  expect(link()).toEqual(['pct']);
  expect(readlinkSync(at('local/qm'))).toBe('../new/dist/cli.cjs');
});
