import { existsSync, mkdirSync, mkdtempSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { makeDataFolders, removeFolders, socketPathProblem } from './data-folder.ts';

let folder = '';
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'ryokan-data-'));
});
afterEach(() => rmSync(folder, { recursive: true }));

const users = { gateway: { uid: 10_001, gid: 10_001 }, guest: { uid: 10_002, gid: 10_002 } };
const isRoot = process.getuid?.() === 0;

test('creates directories with their owners and modes, and skips existing directories on a second call', async (context) => {
  if (!isRoot) context.skip('only root can give folders away');
  const data = join(folder, 'deep', 'data');
  expect((await makeDataFolders(data, users))[0]).toBe(join(folder, 'deep'));
  const modeAndOwner = (path: string) => {
    const { mode, uid, gid } = statSync(join(data, path));
    return `${(mode & 0o7777).toString(8)} ${uid} ${gid}`;
  };
  expect(modeAndOwner('.')).toBe('711 0 0');
  expect(modeAndOwner('pki')).toBe('700 0 0');
  expect(modeAndOwner('spool')).toBe('700 10001 10001');
  expect(modeAndOwner('run')).toBe('711 0 0');
  expect(modeAndOwner('run/qemu')).toBe('700 10002 10002');
  expect(modeAndOwner('run/storage')).toBe('711 0 0');
  expect(modeAndOwner('log/tasks')).toBe('700 0 0');
  expect(modeAndOwner('log/qemu')).toBe('700 0 0');
  rmSync(join(data, 'spool'), { recursive: true });
  expect(await makeDataFolders(data, users)).toEqual([join(data, 'spool')]);
});

test('removes the directories it created when a later one cannot be created', async (context) => {
  if (!isRoot) context.skip('only root can give folders away');
  const data = join(folder, 'data');
  mkdirSync(data);
  writeFileSync(join(data, 'run'), 'a file in the way');
  await expect(makeDataFolders(data, users)).rejects.toThrow();
  expect(existsSync(join(data, 'pki'))).toBe(false);
  expect(existsSync(join(data, 'run'))).toBe(true);
  const created = await makeDataFolders(join(folder, 'new'), users);
  await removeFolders(created);
  expect(existsSync(join(folder, 'new'))).toBe(false);
});

test('reports a data directory whose socket paths would exceed 107 bytes', () => {
  const availableBytes = 107 - Buffer.byteLength('/run/qemu/999999999.serial0');
  expect(socketPathProblem(`/${'a'.repeat(availableBytes - 1)}`)).toBeUndefined();
  expect(socketPathProblem(`/${'a'.repeat(availableBytes)}`)).toContain('1 bytes too long');
  expect(socketPathProblem(`/${'旅'.repeat(30)}`)).toContain('too long');
});
