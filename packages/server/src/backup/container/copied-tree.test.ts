/**
 * Tests the second pass of the temporary copy, and the sandbox that it runs in.
 *
 * @module-tag safety
 */
import { mkdir, mkdtemp, readdir, readFile, rename, rm, stat, utimes, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { run } from '../../host/process/exec.ts';
import type { IdRange } from '../../host/process/user-namespace.ts';
import { runInRoot } from '../../storage/copy/files/root-sandbox.ts';
import { copyChanges, directoryIds } from './copied-tree.ts';
import { surveyTree } from './suspend/survey-tree.ts';

let folder: string;
let from: string;
let to: string;
beforeEach(async () => {
  folder = await mkdtemp('/tmp/ryokan-copied-tree-');
  [from, to] = [join(folder, 'from'), join(folder, 'to')];
  for (const path of [from, to]) await mkdir(path);
});
afterEach(() => rm(folder, { recursive: true }));

const trees = (ids: readonly IdRange[] = []) => ({ from, to, ids, signal: new AbortController().signal });
const copy = (since: number, ids: readonly IdRange[] = []) =>
  copyChanges(trees(ids), { since, directories: new Map() });

test.each([true, false])('neither counts nor copies excluded files (deduplicated: %s)', async (asTree) => {
  const kept = [
    'srv/cache/a',
    'a.logs',
    'x1/tmp',
    'own/sub/keep.bin',
    'own/sub/.pxarexclude',
    'own/.pxarexclude',
    'x[1]/.pxarexclude',
  ];
  const excluded = ['cache/deep/a', 'a.log', 'srv/b.log', '日本/a'];
  (asTree ? excluded : kept).push('x[1]/tmp');
  for (const path of [...kept, ...excluded]) {
    await mkdir(dirname(join(from, path)), { recursive: true });
    await writeFile(join(from, path), Buffer.alloc(kept.includes(path) ? 1 : 1024 ** 2, 1));
  }
  for (const [path, rule] of Object.entries({ own: '*.bin', 'own/sub': '!keep.bin', 'x[1]': 'tmp' }))
    await writeFile(join(from, path, '.pxarexclude'), rule);
  const { filter, size } = await surveyTree(
    { ...trees(), root: from },
    { exclude: ['/cache/', '*.log', '/日本'], asTree },
  );
  expect(size).toBeLessThan(1024 ** 2);
  await copyChanges({ ...trees(), filter }, { since: 0, directories: await directoryIds(trees()) });
  const { stdout } = await run('find', [to, '-type', 'f', '-printf', '%P\\n']);
  expect(stdout.trim().split('\n').sort()).toEqual(kept.sort());
});

test('copies replaced files with the same size and mtime again, but not unchanged files', async () => {
  const write = async (path: string, content: string) => {
    await writeFile(join(from, path), content);
    await utimes(join(from, path), 1, 1);
  };
  for (const name of ['live', 'next']) {
    await mkdir(join(from, name));
    await write(`${name}/app`, name);
  }
  await write('file', 'old');
  await mkdir(join(from, 'srv/my data'), { recursive: true });
  await write('srv/my data/large', 'old');
  const directories = await directoryIds(trees());
  await copy(0);
  const since = Math.ceil(Date.now() / 1000);
  await sleep(since * 1000 + 50 - Date.now());
  await rename(join(from, 'live'), join(from, 'old'));
  await rename(join(from, 'next'), join(from, 'live'));
  await write('file', 'new');
  for (const path of ['srv/new', 'srv/my data/new']) await write(path, 'new');
  const { ctimeMs } = await stat(join(to, 'srv/my data/large'));
  await copyChanges(trees(), { since, directories });
  expect((await stat(join(to, 'srv/my data/large'))).ctimeMs).toBe(ctimeMs);
  const read = (path: string) => readFile(join(to, path), 'utf8');
  expect(await Promise.all(['live/app', 'old/app', 'file'].map(read))).toEqual(['next', 'live', 'new']);
});

test('corrects the copy of a directory that was swapped out during the first pass and back again', async () => {
  await mkdir(join(from, 'live'));
  await writeFile(join(from, 'live/app'), 'live');
  await utimes(join(from, 'live/app'), 1, 1);
  const directories = await directoryIds(trees());
  await copy(0);
  await writeFile(join(to, 'live/app'), 'next');
  await utimes(join(to, 'live/app'), 1, 1);
  const since = Math.ceil(Date.now() / 1000);
  await sleep(since * 1000 + 50 - Date.now());
  await rename(join(from, 'live'), join(from, 'old'));
  await rename(join(from, 'old'), join(from, 'live'));
  await copyChanges(trees(), { since, directories });
  expect(await readFile(join(to, 'live/app'), 'utf8')).toBe('live');
});

test('copies all extended attributes of a privileged container', async () => {
  const names = ['security.NTACL', 'trusted.overlay.opaque', 'user.rsync.%stat'];
  await mkdir(join(from, 'srv'));
  for (const name of names) await run('setfattr', ['-n', name, '-v', 'y', join(from, 'srv')]);
  await copy(0);
  const { stdout } = await run('getfattr', ['--match=-', 'srv'], { cwd: to });
  expect(stdout.trim().split('\n').slice(1)).toEqual(names);
});

test('copies the whiteouts and other device nodes of an unprivileged container', async () => {
  await run('mknod', [join(from, 'whiteout'), 'c', '0', '0']);
  await run('mknod', [join(from, 'null'), 'c', '1', '3']);
  await run('chown', ['--recursive', '100000:100000', from, to]);
  await copy(0, [{ container: 0, host: 100_000, count: 65_536 }]);
  const devices = await Promise.all(['whiteout', 'null'].map((name) => stat(join(to, name))));
  expect(devices.map((stats) => [stats.isCharacterDevice(), stats.rdev, stats.uid])).toEqual([
    [true, 0, 100_000],
    [true, 0x103, 100_000],
  ]);
});

test('denies the system calls for namespaces in a sandbox that has access to all attributes', async () => {
  const unshare = runInRoot({ root: to, ids: [], allAttributes: true }, '/usr/bin/unshare', [
    '--uts',
    'true',
  ]);
  await expect(unshare).rejects.toThrow(/Function not implemented/);
});

test('copies a lost+found that is not at the root of a volume', async () => {
  for (const path of ['lost+found', 'srv/lost+found']) await mkdir(join(from, path), { recursive: true });
  await copy(0);
  expect((await readdir(to, { recursive: true })).sort()).toEqual(['srv', 'srv/lost+found']);
});
