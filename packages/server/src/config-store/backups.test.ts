import {
  closeSync,
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readdirSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
  writeSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { createLogger } from '../host/log.ts';
import { type DataPaths, dataPaths } from '../host/paths.ts';
import { unexpectedErrors } from '../host/unexpected-errors.ts';
import { assertConfigDbIntact, backupName, configBackups, restoreConfig } from './backup-files.ts';
import { backUp, backUpDaily, prepareConfigDb } from './backups.ts';
import { openSqliteStore } from './sqlite/store.ts';

const log = createLogger('test', 'silent');
let paths: DataPaths;

beforeEach(() => {
  paths = dataPaths(mkdtempSync(join(tmpdir(), 'config-backup-')));
});
afterEach(() => rmSync(paths.root, { recursive: true, force: true }));

async function write(text: string): Promise<void> {
  const store = openSqliteStore(paths.configDb);
  await store.commit([], [{ path: 'a', text }]);
  await store.close();
}

async function stored(): Promise<string | undefined> {
  const store = openSqliteStore(paths.configDb);
  const text = store.get('a')?.text;
  await store.close();
  return text;
}

/** Simulates a node that has run before by writing the task index, which is created after the store. */
const hasRun = () => writeFileSync(paths.nodeDb, 'x');

describe('missing or corrupt config store', () => {
  test('treats an empty directory or an interrupted first start as a new node', () => {
    assertConfigDbIntact(paths);
    writeFileSync(paths.configDb, '');
    assertConfigDbIntact(paths);
  });

  test.each(['missing', 'empty'])(
    'refuses to start with a %s config.db and names the newest backup and restore command',
    async (how) => {
      await write('1');
      hasRun();
      const backup = await backUp(paths, 'daily');
      for (const name of readdirSync(paths.root))
        if (name.startsWith('config.db')) rmSync(join(paths.root, name));
      if (how === 'empty') writeFileSync(paths.configDb, '');
      await expect(prepareConfigDb(paths, '1', log)).rejects.toThrow(
        new RegExp(
          `config.db is ${how}, but there are backups.*newest backup is from 20.*restore-config --data ${paths.root}'`,
        ),
      );
      await restoreConfig(paths, backup);
      await prepareConfigDb(paths, '1', log);
      expect(await stored()).toBe('1');
    },
  );

  test('refuses to start if guest disks exist without a store, even with no backup', () => {
    mkdirSync(join(paths.storage, 'images', '100'), { recursive: true });
    expect(() => assertConfigDbIntact(paths)).toThrow(/disk images of guests.*There is no backup/);
  });

  test('refuses to start with a database that was copied without its write-ahead log', async () => {
    const store = openSqliteStore(paths.configDb);
    await store.commit([], [{ path: 'a', text: '1' }]);
    const copy = dataPaths(join(paths.root, 'copy'));
    mkdirSync(copy.root);
    copyFileSync(paths.configDb, copy.configDb);
    await store.close();
    writeFileSync(copy.nodeDb, 'x');
    await expect(prepareConfigDb(copy, '1', log)).rejects.toThrow(
      /config.db has no content, but a node has already used/,
    );
  });

  test.each([
    ['at its start', 0],
    ['inside', 8192],
  ])('suggests restore-config when the file is corrupt %s', async (_where, offset) => {
    await write('x'.repeat(50_000));
    await backUp(paths, 'daily');
    const file = openSync(paths.configDb, 'r+');
    writeSync(file, Buffer.alloc(8192, 7), 0, 8192, offset);
    closeSync(file);
    await expect(prepareConfigDb(paths, '1', log)).rejects.toThrow(/config.db is damaged.*restore-config/);
  });

  test('suggests restore-config when the file is truncated', async () => {
    await write('x'.repeat(50_000));
    await backUp(paths, 'daily');
    truncateSync(paths.configDb, 12_288);
    await expect(prepareConfigDb(paths, '1', log)).rejects.toThrow(/config.db is damaged.*restore-config/);
  });
});

test('backs up the store at startup only when the Ryokan version has changed', async () => {
  await prepareConfigDb(paths, '1', log);
  expect(configBackups(paths.configBackups)).toEqual([]);
  await write('old');
  await prepareConfigDb(paths, '1', log);
  expect(configBackups(paths.configBackups)).toEqual([]);
  await prepareConfigDb(paths, '2', log);
  const [backup] = configBackups(paths.configBackups);
  expect(backup).toMatchObject({ reason: 'upgrade' });
  expect(statSync(backup?.path ?? '').mode & 0o777).toBe(0o600);
  await write('new');
  const aside = await restoreConfig(paths, backup?.path ?? '');
  expect(await stored()).toBe('old');
  expect(existsSync(aside ?? '')).toBe(true);
});

test('takes a consistent backup during concurrent writes and prunes old backups', async () => {
  const store = openSqliteStore(paths.configDb);
  mkdirSync(paths.configBackups);
  for (let day = 1; day <= 20; day++)
    writeFileSync(join(paths.configBackups, backupName(new Date(Date.UTC(2026, 0, day)), 'daily')), 'x');
  const writing = (async () => {
    for (let i = 0; i < 50; i++)
      await store.commit(
        [],
        [
          { path: 'a', text: `${i}` },
          { path: 'b', text: `${i}` },
        ],
      );
  })();
  const path = await backUp(paths, 'daily');
  await writing;
  await store.close();
  const copy = openSqliteStore(path);
  expect(copy.get('a')?.text).toBe(copy.get('b')?.text);
  await copy.close();
  expect(configBackups(paths.configBackups)).toHaveLength(14);
  expect(configBackups(paths.configBackups)[0]?.path).toBe(path);
});

test('takes only one daily backup per day', async () => {
  await write('1');
  for (let i = 0; i < 2; i++) {
    const stop = backUpDaily(paths, log);
    await expect.poll(() => configBackups(paths.configBackups).length).toBe(1);
    stop();
  }
});

function addBackupAged(days: number): void {
  mkdirSync(paths.configBackups, { recursive: true });
  writeFileSync(join(paths.configBackups, backupName(new Date(Date.now() - days * 86_400_000), 'daily')), '');
}

test('continues the daily backups after one that is dated in the future', async () => {
  await write('1');
  addBackupAged(-400);
  await backUpDaily(paths, log)();
  await expect.poll(() => configBackups(paths.configBackups).length).toBe(2);
});

test('reports a daily backup that has been failing for days', async () => {
  addBackupAged(4);
  writeFileSync(paths.configDb, 'not a database'.repeat(100));
  await backUpDaily(paths, log)();
  expect(unexpectedErrors().last?.where).toBe('the backup of the configuration');
});
