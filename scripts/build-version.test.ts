import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, statSync, utimesSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { inProject } from './checkout.ts';

let cwd: string;
const env = { ...process.env, GIT_COMMITTER_DATE: '2027-01-05T09:30:00Z' };
const exec = (program: string, ...args: string[]) =>
  execFileSync(program, args, { cwd, env, encoding: 'utf8' }).trim();
const version = () => exec(process.execPath, inProject('scripts/build-version.mjs'));
const setProductVersion = (value: string, indent = 0) =>
  writeFileSync(join(cwd, 'package.json'), JSON.stringify({ version: value }, null, indent));

function commit(): string {
  exec('git', 'add', '.');
  exec(
    'git',
    '-c',
    'user.name=test',
    '-c',
    'user.email=test@example.org',
    'commit',
    '--allow-empty',
    '-m',
    'Change',
  );
  return version();
}

beforeEach(() => {
  cwd = mkdtempSync(join(tmpdir(), 'ryokan-version-'));
  setProductVersion('0.1.0');
});
afterEach(() => rmSync(cwd, { recursive: true }));

test('names the commit and sorts after every earlier build, even within one second', () => {
  exec('git', 'init', '--quiet');
  const versions = ['0.1.0', commit(), commit()];
  expect(versions[2]).toBe(`0.1.0+20270105093000.2.g${exec('git', 'rev-parse', 'HEAD').slice(0, 8)}`);
  setProductVersion('0.1.0', 2);
  versions.push(version(), commit());
  for (const next of ['0.2.0-rc1', '0.2.0']) {
    setProductVersion(next);
    versions.push(commit());
  }
  for (const [index, later] of versions.slice(1).entries())
    expect(() => exec('dpkg', '--compare-versions', versions[index] ?? '', 'lt', later)).not.toThrow();
});

test('leaves the index of the checkout untouched', () => {
  exec('git', 'init', '--quiet');
  const expected = commit();
  utimesSync(join(cwd, 'package.json'), 1, 1);
  const inode = () => statSync(join(cwd, '.git/index')).ino;
  const before = inode();
  expect([version(), inode()]).toEqual([expected, before]);
});

test('uses the recorded version in an archive without a history', () => {
  expect(version()).toBe('0.1.0+0.unknown');
  mkdirSync(join(cwd, 'dist'));
  writeFileSync(join(cwd, 'dist/version'), '0.1.0+20270105093000.2.g1a2b3c4d\n');
  expect(version()).toBe('0.1.0+20270105093000.2.g1a2b3c4d');
});

test("names the commit when root builds another user's checkout", (context) => {
  if (process.getuid?.() !== 0) context.skip('only root can change the owner of a folder');
  exec('git', 'init', '--quiet');
  const expected = commit();
  exec('chown', '-R', '10002', '.');
  expect(version()).toBe(expected);
});
