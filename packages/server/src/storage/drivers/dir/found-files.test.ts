import { lstat, mkdir, mkdtemp, rm, symlink, utimes, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { findFiles } from '../../../host/found-files.ts';
import * as exec from '../../../host/process/exec.ts';
import { createDirDriver } from './dir.ts';

let folder: string;
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'ryokan-found-'));
});
afterEach(() => rm(folder, { recursive: true }));

test('returns the same stats as lstat, even for unusual names and timestamps', async () => {
  const names = ['a', 'two words', 'line\nend', '日本語.raw', "it's 5 % \\0 $(x)", '-delete'];
  for (const [index, name] of names.entries()) {
    await writeFile(join(folder, name), 'x'.repeat(index * 5000));
    // The timestamps start in 1966, before the epoch.
    await utimes(join(folder, name), 0, (index - 1) * 1e8 + 0.123_456 * (index + 1));
  }
  await symlink('a', join(folder, 'link'));
  await mkdir(join(folder, 'deeper'));
  await writeFile(join(folder, 'deeper/file'), '');
  const found = await findFiles(folder, 1);
  expect(found.map(({ name }) => name).sort()).toEqual([...names, 'link'].sort());
  for (const { name, isFile, facts } of found) {
    const stats = await lstat(join(folder, name));
    expect(isFile).toBe(stats.isFile());
    expect(stats).toMatchObject(facts);
  }
  expect((await findFiles(folder, 2)).map(({ name }) => name)).toEqual(['deeper/file']);
  expect(await findFiles(join(folder, 'missing'), 1)).toEqual([]);
});

test('lists a symlink to an image in the same storage but not one that points outside', async () => {
  const driver = createDirDriver({ storage: 'local', type: 'dir', properties: { path: folder } });
  await driver.activate();
  const name = await driver.allocate({ vmid: 100, format: 'raw', size: 1024 * 1024 });
  await symlink('vm-100-disk-0.raw', join(folder, 'images/100/vm-100-disk-1.raw'));
  await symlink('/etc/hostname', join(folder, 'images/100/vm-100-disk-2.raw'));
  const listed = await driver.list();
  expect(listed.map((info) => [info.name, info.size])).toEqual([
    [name, 1024 * 1024],
    ['100/vm-100-disk-1.raw', 1024 * 1024],
  ]);
});

test('starts no program to list a storage without images or backups', async () => {
  const driver = createDirDriver({ storage: 'local', type: 'dir', properties: { path: folder } });
  await driver.activate();
  const run = vi.spyOn(exec, 'run');
  onTestFinished(() => run.mockRestore());
  const searches = () => run.mock.calls.filter(([, args]) => args?.some((arg) => arg.startsWith(folder)));
  expect(await driver.list()).toEqual([]);
  expect(searches()).toEqual([]);
  await driver.allocate({ vmid: 100, format: 'raw', size: 1024 * 1024 });
  run.mockClear();
  expect(await driver.list()).toHaveLength(1);
  expect(searches()).toHaveLength(1);
});
