/**
 * Tests which files tar puts in the archive of a container.
 *
 * @module-tag safety
 */
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { run } from '../../host/process/exec.ts';
import { findExcludedVolumes } from './excluded-volumes.ts';
import { memberOptions } from './write-tar.ts';

const config = './etc/vzdump/pct.conf';
const files = ['.profile', 'a.conf', 'etc/b.conf', 'home/.cache/c', 'home/d', 'srv/lost+found/e'];
let folder: string;
let root: string;
beforeAll(async () => {
  folder = await mkdtemp('/tmp/ryokan-excludes-');
  root = join(folder, 'rootfs');
  const inRoot = [...files, 'lost+found/#12', 'etc/vzdump/pct.fw'].map((path) => join(root, path));
  for (const path of [...inRoot, join(folder, 'config', config)]) {
    await mkdir(dirname(path), { recursive: true });
    await writeFile(path, '');
  }
});
afterAll(() => rm(folder, { recursive: true }));

test.each([
  ['.*', ['.profile', 'home/.cache/c']],
  ['*.conf', ['a.conf', 'etc/b.conf']],
  ['**/*.conf', ['a.conf', 'etc/b.conf']],
  ['/etc', ['etc/b.conf']],
  ['./home', ['home/.cache/c', 'home/d']],
  ['home/', ['home/.cache/c', 'home/d']],
  ['?', ['home/.cache/c', 'home/d', 'srv/lost+found/e']],
  ['.', []],
  ['/', []],
  ['', []],
  ['*', files],
])("archives the config and every file that '%s' does not match", async (pattern, excluded) => {
  const members = await memberOptions(root, { exclude: [pattern], asTree: false, isChosen: false });
  const args = members.map((arg) => arg.replace('--directory=', `--directory=${folder}`));
  const { stdout } = await run('tar', ['-cvf', join(folder, 'tar'), '--sort=name', ...args]);
  const kept = files.filter((path) => !excluded.includes(path)).map((path) => `./${path}`);
  expect(stdout.split('\n').filter((path) => /[^/]$/.test(path))).toEqual([config, ...kept]);
});

const excludedVolumes = (patterns: string[], isDeduplicated: boolean, tree = root) => {
  const volumes = new Map(Object.entries({ rootfs: tree, mp0: join(tree, 'home') }));
  return findExcludedVolumes(100, { root: tree, volumes }, patterns, isDeduplicated);
};

test.each([
  [['/home'], ['mp0'], ['mp0']],
  [['home/'], ['mp0'], ['mp0']],
  [['c', 'd'], ['mp0'], ['mp0']],
  [['/h*c', 'd'], ['mp0'], []],
  [['/*/*/*', '/*/*.conf'], [], []],
  [['d'], [], []],
  [['.profile', '*.conf', '/etc', '/srv'], ['rootfs'], ['rootfs']],
])('finds the volumes of which %j leaves no file', async (patterns, inArchive, inDeduplicated) => {
  expect(await excludedVolumes(patterns, false)).toEqual(inArchive);
  expect(await excludedVolumes(patterns, true)).toEqual(inDeduplicated);
});

test.each([true, false])(
  'refuses a backup that excludes every file (deduplicated: %s)',
  async (isDeduplicated) => {
    await expect(excludedVolumes(['*'], isDeduplicated)).rejects.toThrow('all of its files are excluded');
  },
);

test('finds a volume that .pxarexclude excludes, unless the volume is empty', async () => {
  const tree = join(folder, 'other');
  await mkdir(join(tree, 'home/lost+found'), { recursive: true });
  await writeFile(join(tree, 'file'), '');
  await writeFile(join(tree, '.pxarexclude'), '/home\n');
  expect(await excludedVolumes([], true, tree)).toEqual([]);
  await writeFile(join(tree, 'home/data'), '');
  expect(await excludedVolumes([], true, tree)).toEqual(['mp0']);
  expect(await excludedVolumes([], false, tree)).toEqual([]);
});
