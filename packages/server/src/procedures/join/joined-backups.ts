/** Keeps the backups and backup jobs of a joining node working in the cluster. */

import { realpath, stat } from 'node:fs/promises';
import { textOf } from '@ryokan/api/errors.ts';
import { keepsAll } from '@ryokan/api/retention.ts';
import { readPropertyString } from '@ryokan/api/schema/property-string.ts';
import { PruneBackups } from '@ryokan/api/schema/storage-options.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import type { BackupRecord } from '../../backup/core/guest-state.ts';
import { fromStoredState, type StoredBackupState, toStoredState } from '../../backup/core/guest-state.ts';
import { catalog } from '../../config-store/catalog/catalog.ts';
import { readTextIfPresent, writeFileAtomic } from '../../host/files.ts';
import { systemFile } from '../../host/system-files.ts';
import type { StorageConfig } from '../../storage/core/driver.ts';
import type { TaskContext } from '../../tasks/task.ts';

type StorageRenames = ReadonlyMap<string, string>;

/** Matches the storage ID in the value of each job option that can name one. */
const storageInOption = new Map([
  ['storage', /^.+$/],
  ['copy-to', /^.+$/],
  ['script', /^[^/:]+(?=:)/],
  ['fleecing', /(?<=\bstorage=)[^,]+/],
]);

/** Returns the value of a job option with the new name of its storage. */
export function renameStorageInOption(key: string, value: string, storages: StorageRenames): string {
  const pattern = storageInOption.get(key);
  return pattern ? value.replace(pattern, (storage) => storages.get(storage) ?? storage) : value;
}

/**
 * Points /etc/vzdump.conf at the renamed storages. Their old names now mean other storages of the cluster. A failure
 * is only a warning, because the node has already joined.
 */
export async function renameStoragesInNodeDefaults(
  storages: StorageRenames,
  task: Pick<TaskContext, 'log' | 'warn'>,
  path = systemFile('vzdump.conf'),
): Promise<void> {
  if (storages.size === 0) return;
  try {
    const text = readTextIfPresent(path) ?? '';
    const renamed = text.replace(
      /^([ \t]*([\w-]+):[ \t]*)(.*\S)/gm,
      (_line, start: string, key: string, value: string) =>
        start + renameStorageInOption(key, value, storages),
    );
    if (renamed === text) return;
    await writeFileAtomic(await realpath(path), renamed, { mode: (await stat(path)).mode & 0o777 });
    task.log(msg`[join.nodeDefaults] Updated the renamed storages in ${path}`);
  } catch (error) {
    task.warn(
      msg`[join.nodeDefaultsFailed] ${path} was not updated: ${textOf(error)}. If it names a storage that was renamed, enter the new name there`,
    );
  }
}

/** Returns a conflict if the cluster's definition of a storage may prune backups that the node has kept. */
export function retentionConflict(own: StorageConfig, inCluster: StorageConfig): Text[] {
  const retention = inCluster.properties['prune-backups'];
  if (retention === undefined || retention === own.properties['prune-backups']) return [];
  if (keepsAll(readPropertyString(PruneBackups, retention).value ?? {})) return [];
  return [
    msg`[join.retention] Storage '${own.storage}' has another retention in the cluster: '${retention}' will also remove older backups of the guests on this node`,
  ];
}

/**
 * Transfers the results of a guest's backups and boot tests, so that the health checks keep reporting failures, and
 * the record of an unfinished live restore, which protects its backup from retention and is needed to resume.
 */
export function joinedBackupState(
  stored: string,
  keepsVmid: boolean,
  storages: StorageRenames,
): string | undefined {
  const { value } = catalog.backupState.as<StoredBackupState>().inspect(stored);
  // A damaged record must keep protecting the guest's backups.
  if (!value) return stored;
  const state = fromStoredState(value);
  const { liveRestore, backup, destinations = {}, test, earlierTests, included, excluded } = state;
  const renamed = (volid: string) => volid.replace(/^[^:]+/, (storage) => storages.get(storage) ?? storage);
  const withVolume = <Entry extends Pick<BackupRecord, 'volume'>>(record: Entry): Entry => ({
    ...record,
    volume: record.volume && renamed(record.volume),
  });
  const results = {
    ...state,
    backup: backup && withVolume(backup),
    included: included && withVolume(included),
    excluded: excluded && withVolume(excluded),
    ...(state.replaced && { replaced: state.replaced.map(withVolume) }),
    adopted: state.adopted && { ...state.adopted, volumes: state.adopted.volumes.map(renamed) },
    destinations: Object.fromEntries(Object.entries(destinations).map(([name, row]) => [renamed(name), row])),
    ...(earlierTests && { earlierTests: earlierTests.map(withVolume) }),
    test: test && withVolume(test),
  };
  const text = JSON.stringify({
    // Backups under the former VMID do not count for the guest.
    ...(keepsVmid ? toStoredState(results) : {}),
    restoringFrom: state.restoringFrom?.map(renamed),
    liveRestore: liveRestore && {
      ...liveRestore,
      archive: renamed(liveRestore.archive),
      volumes: liveRestore.volumes.map(renamed),
    },
  });
  return text === '{}' ? undefined : `${text}\n`;
}
