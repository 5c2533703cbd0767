/**
 * Keeps the encryption keys that were created after a config backup. The disks and backups that they protect outlive
 * the restore, and would be unreadable without them.
 */

import { existsSync } from 'node:fs';
import { messageOf } from '@ryokan/api/errors.ts';
import { keepRecoveryKey } from '../../backup/keep/node-config/recovery-key.ts';
import { replacedSinceStart } from '../../config-store/backup-files.ts';
import { documentsWhere } from '../../config-store/catalog/catalog.ts';
import { openSqliteStore } from '../../config-store/sqlite/store.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import type { Logger } from '../../host/log.ts';
import type { DataPaths } from '../../host/paths.ts';
import { importDiskKeys } from '../../storage/images/disk-keys.ts';

/** Must run before `reviseRestoredDocuments`, and after a store that was restored for the cluster is detached. */
export async function keepReplacedKeys(paths: DataPaths, log: Pick<Logger, 'warn'>): Promise<void> {
  for (const file of replacedSinceStart(paths.root).filter((file) => existsSync(file))) {
    const store = openSqliteStore(paths.configDb);
    try {
      // A replica is replaced with the present config of its cluster, which has the keys.
      if (!store.replica.state()) await copyKeys(file, store);
    } catch (error) {
      // A damaged file is a common reason for a restore.
      log.warn({ file, reason: messageOf(error) }, 'the keys of the replaced configuration were not copied');
    } finally {
      await store.close();
    }
  }
}

async function copyKeys(file: string, store: ConfigStore): Promise<void> {
  const replaced = openSqliteStore(file);
  try {
    // The disk keys come first, because they must be encrypted with the master key of the backup.
    const keys = [
      ...importDiskKeys(replaced, store).writes,
      ...documentsWhere(replaced, ({ onRestore }) => onRestore === 'keep-newer'),
    ];
    for (const { path, text } of keys)
      if (!store.get(path)) await store.commit([], [{ path, text }], { author: 'restore-config' });
    await keepRecoveryKey(replaced, store);
  } finally {
    await replaced.close();
  }
}
