import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { beforeEach, expect, it } from 'vitest';
import { dataPaths } from '../../host/paths.ts';
import { openSqlite } from '../../host/sqlite.ts';
import { BackupIndex } from './backup-index.ts';

let folder = '';
let index: BackupIndex;
const bulkLookup = (name: string) => index.lookup('check', 1000)(name, 'v1');

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'ryokan-index-'));
  index = new BackupIndex(folder, 'local');
  index.record('check', 'a', 'v1', {});
  expect(bulkLookup('a')).toEqual({});
  return () => rmSync(folder, { recursive: true });
});

it('returns the loss that another process has recorded for an unchanged backup', () => {
  const worker = openSqlite(dataPaths(folder).backupIndex);
  worker.exec(`UPDATE entries SET value = '{"loss":"chunk"}'`);
  worker.close();
  expect(bulkLookup('a')).toEqual({ loss: 'chunk' });
});

it('applies its own writes to the loaded entries of that storage and kind', () => {
  index.record('check', 'a', 'v1', { loss: 'chunk' });
  index.record('check', 'b', 'v1', {});
  index.record('config', 'c', 'v1', {});
  new BackupIndex(folder, 'other').record('check', 'd', 'v1', {});
  expect(bulkLookup('a')).toEqual({ loss: 'chunk' });
  expect(index.names('check')).toEqual(['a', 'b']);
  index.forget('check', 'a');
  expect(bulkLookup('a')).toBeUndefined();
  index.retain([], () => ['local']);
  expect(index.names('check')).toEqual([]);
});
