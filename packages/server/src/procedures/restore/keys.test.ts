/** @module-tag safety */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { claimRecoveryKey, sealingKey } from '../../backup/keep/node-config/recovery-key.ts';
import { publicKeyOf } from '../../backup/keep/node-config/sealed-file.ts';
import { restoreConfig } from '../../config-store/backup-files.ts';
import { openSqliteStore } from '../../config-store/sqlite/store.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import { type DataPaths, dataPaths } from '../../host/paths.ts';
import { diskKey } from '../../storage/images/disk-keys.ts';
import { keepReplacedKeys } from './keys.ts';

let paths: DataPaths;
let backup: string;
beforeEach(() => {
  paths = dataPaths(mkdtempSync(join(tmpdir(), 'ryokan-restored-keys-')));
  backup = join(paths.root, 'backup.db');
});
afterEach(() => rmSync(paths.root, { recursive: true }));

async function withStore<T>(file: string, work: (store: ConfigStore) => T | Promise<T>): Promise<T> {
  const store = openSqliteStore(file);
  try {
    return await work(store);
  } finally {
    await store.close();
  }
}

const keyIn = (file: string, vmid: number) =>
  withStore(file, (store) => diskKey({ store, paths, node: 'pve1' }, vmid));

test('keeps the disk keys and backup keys that are newer than the restored config', async () => {
  const backupKey = { path: 'priv/backup-keys/ab.enc', text: 'secret' };
  const older = await keyIn(backup, 100);
  const newer = await keyIn(paths.configDb, 101);
  await withStore(paths.configDb, (store) => store.commit([], [backupKey]));
  await restoreConfig(paths, backup);
  await keepReplacedKeys(paths, { warn() {} });
  expect([await keyIn(paths.configDb, 100), await keyIn(paths.configDb, 101)]).toEqual([older, newer]);
  expect(await withStore(paths.configDb, (store) => store.get(backupKey.path)?.text)).toBe('secret');
});

test('keeps the node recovery key that has replaced the one in the restored config', async () => {
  await withStore(backup, (store) => claimRecoveryKey(store, 'test'));
  const held = await withStore(paths.configDb, (store) => claimRecoveryKey(store, 'test'));
  await restoreConfig(paths, backup);
  await keepReplacedKeys(paths, { warn() {} });
  expect(await withStore(paths.configDb, sealingKey)).toBe(publicKeyOf(held));
});

test('starts with the restored keys if the replaced config is damaged', async () => {
  const key = await keyIn(backup, 100);
  writeFileSync(paths.configDb, 'damaged'.repeat(1000));
  await restoreConfig(paths, backup);
  const warn = vi.fn();
  await keepReplacedKeys(paths, { warn });
  expect(warn).toHaveBeenCalledOnce();
  expect(await keyIn(paths.configDb, 100)).toBe(key);
});
