/** @module-tag safety */
import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { JournalWriter } from './journal.ts';
import { isExcluded, parseExcludeFile } from './pxar-exclude.ts';
import { findUnchanged } from './unchanged.ts';

test.each([
  ['*.log', 'srv/a/b.log', true],
  ['*.log', 'srv/a/b.logs', false],
  ['log', 'srv/blog', false],
  ['/*.log', 'srv/b.log', true],
  ['/*.log', 'srv/a/b.log', false],
  ['/**/b', 'srv/b', true],
  ['/a/**', 'srv/a/b/c', true],
  ['cache/', 'srv/cache', false],
  ['[a-c]?', 'srv/bx', true],
  ['[!a-c]?', 'srv/bx', false],
  ['\\*', 'srv/a', false],
  ['*\n!keep', 'srv/keep', false],
  ['# *\n\n/', 'srv/a', false],
])('%j in /srv applied to the file %s excludes it: %s', (text, path, expected) => {
  expect(isExcluded(parseExcludeFile(text, 'srv'), path, false)).toBe(expected);
});

test.each(['アルバム', 'voilà'])('keeps the last byte of %s, which is a space in Latin-1', (name) => {
  const bytes = Buffer.from(name).toString('latin1');
  expect(isExcluded(parseExcludeFile(`/*\r\n !/${bytes} \r\n`, ''), bytes, true)).toBe(false);
  expect(isExcluded(parseExcludeFile(`${bytes}\r\n`, ''), bytes, true)).toBe(true);
});

test('a .pxarexclude file applies only below its own directory', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'ryokan-pxarexclude-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  for (const path of ['a/cache', 'b/cache']) await mkdir(join(folder, 'root', path), { recursive: true });
  await writeFile(join(folder, 'root/a/.pxarexclude'), 'cache/\n');
  const fingerprints = new JournalWriter({ write: async () => {} }, []);
  const options = { settled: 0n, fingerprints, signal: new AbortController().signal };
  await findUnchanged(join(folder, 'root'), (async function* () {})(), join(folder, 'names'), options);
  expect(await readFile(join(folder, 'names'), 'utf8')).toBe('.\0./a\0./a/.pxarexclude\0./b\0./b/cache\0');
});
