import { mkdir, mkdtemp, readdir, rm, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import type { UndoRecord } from '../../../tasks/undo.ts';
import { UndoTable, undoRecords } from '../../../tasks/undo.ts';
import { stagingPath } from './staging.ts';
import { registerStorageUndos, stagedFileUndo } from './undos.ts';

let folder: string;
const undos = async (...paths: string[]): Promise<string[]> => {
  const table = new UndoTable();
  registerStorageUndos(table, join(folder, 'link-to-spool'));
  const records: UndoRecord[] = paths.map((path) => ({ name: stagedFileUndo, args: { path } }));
  const lines: string[] = [];
  await table.runAll(undoRecords(records.toReversed()), 'UPID:x', (line) => lines.push(String(line)));
  return lines;
};

beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'ryokan-undo-'));
  await mkdir(join(folder, 'spool'));
  await symlink('spool', join(folder, 'link-to-spool'));
});
afterEach(() => rm(folder, { recursive: true }));

it('removes incomplete files and is idempotent', async () => {
  const staged = stagingPath(folder, '.raw');
  const received = join(folder, 'spool', 'pveupload-1');
  for (const path of [staged, received]) await writeFile(path, 'x');
  const lines = await undos(staged, received, staged, received);
  expect(lines.every((line) => line.startsWith('reverted'))).toBe(true);
  expect((await readdir(folder)).sort()).toEqual(['link-to-spool', 'spool']);
  expect(await readdir(join(folder, 'spool'))).toEqual([]);
});

it('refuses to remove any other file', async () => {
  const path = join(folder, 'config.db');
  await writeFile(path, 'x');
  expect((await undos(path, join(folder, 'spool/../config.db')))[0]).toMatch(/is no unfinished file/);
  expect(await readdir(folder)).toContain('config.db');
});

it("removes a guest's image directory if it is left empty", async () => {
  const [alone, beside] = [join(folder, '100'), join(folder, '101')];
  for (const path of [alone, beside]) await mkdir(path);
  await writeFile(join(beside, 'vm-101-disk-0.raw'), '');
  await undos(stagingPath(alone, '.raw'), stagingPath(beside, '.raw'));
  expect((await readdir(folder)).sort()).toEqual(['101', 'link-to-spool', 'spool']);
});
