/**
 * A backup to read from: either the path of an archive or a deduplicated backup in a local or remote
 * datastore.
 */

import { RyokanError } from '@ryokan/api/errors.ts';
import { isDeduplicated, isVmBackup, parseVolumeId, parseVolumeName } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import type { GuestType } from '../../guests/core/guest-store.ts';
import type { StorageManager } from '../../storage/core/manager.ts';
import { volumeIdOf } from '../../storage/core/volume-requests.ts';
import type { StoredBackup } from '../../storage/datastore/datastore.ts';

export type BackupSource = string | StoredBackup;

/** Returns the type of guest that a backup contains. It is derived from the name, so a volume ID works too. */
export const guestTypeOf = (source: BackupSource): GuestType =>
  isVmBackup(typeof source === 'string' ? source : source.name) ? 'qemu' : 'lxc';

export const noConfig = (): RyokanError =>
  new RyokanError(
    'unsupported',
    msg`[backup.noConfig] the file contains no guest configuration, so it is not a backup`,
  );

export const notBackupError = (volume: string): RyokanError =>
  new RyokanError('parameter', msg`[backup.notBackup] '${volume}' is not a backup`);

/** Parses the volume ID of a backup. Throws unless its name identifies the guest that was backed up. */
export function parseBackupVolume(volume: string): {
  readonly volid: string;
  readonly storage: string;
  readonly vmid: number;
} {
  const { volid, storage } = volumeIdOf({ volume });
  const file = parseVolumeName(parseVolumeId(volid).name);
  if (file.kind !== 'file' || file.content !== 'backup' || file.vmid === undefined)
    throw notBackupError(volume);
  return { volid, storage, vmid: file.vmid };
}

/** Opens a backup and passes it to `work`. `archive` is a volume ID or the path of an archive. */
export async function withBackup<T>(
  storages: Pick<StorageManager, 'driver' | 'path'>,
  archive: string,
  work: (source: BackupSource) => Promise<T>,
): Promise<T> {
  if (archive.startsWith('/')) return work(archive);
  if (!isDeduplicated(archive)) return work(await storages.path(archive));
  return withStoredBackup(storages, archive, work);
}

/** Like `withBackup`, for operations that require a deduplicated backup. */
export async function withStoredBackup<T>(
  storages: Pick<StorageManager, 'driver'>,
  volid: string,
  work: (backup: StoredBackup) => Promise<T>,
): Promise<T> {
  const { storage, name } = parseVolumeId(volid);
  const { datastore } = await storages.driver(storage);
  if (!datastore)
    throw new RyokanError('unsupported', msg`[backup.noFiles] storage '${storage}' cannot hold backup files`);
  const backup = await datastore.open(name.slice('backup/'.length));
  try {
    return await work(backup);
  } finally {
    backup.close();
  }
}
