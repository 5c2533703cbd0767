/**
 * Exposes the deduplicated backups of a directory storage as volumes, such as
 * `backup/vm/100/2026-01-31T23:59:59Z`.
 */

import { isDeduplicated } from '@ryokan/api/schema/volume-id.ts';
import type { BackupIndex } from '../../backup-index/backup-index.ts';
import type { ListFilter, VolumeAttributes, VolumeInfo } from '../../core/driver.ts';
import { FolderDatastore } from '../../datastore/folder-datastore.ts';
import {
  changeManifest,
  listSnapshots,
  protectSnapshot,
  removeSnapshot,
  type SnapshotInfo,
  snapshotInfo,
} from '../../datastore/snapshots.ts';
import { notFound } from './dir-files.ts';
import { listIndexedSnapshots } from './indexed-snapshots.ts';

const prefix = 'backup/';

export class DirDatastore extends FolderDatastore {
  /** Returns true if the volume name refers to a deduplicated backup. */
  has(name: string): boolean {
    return name.startsWith(prefix) && isDeduplicated(name);
  }

  async list({ vmid, reread }: ListFilter, index: BackupIndex): Promise<VolumeInfo[]> {
    const { place } = this;
    const listing =
      vmid === undefined ? listIndexedSnapshots(place, index, new Set(reread)) : listSnapshots(place, vmid);
    return (await listing).map(volumeOf);
  }

  async info(name: string): Promise<VolumeInfo> {
    const found = await snapshotInfo(this.place, name.slice(prefix.length));
    if (!found) throw notFound(name);
    return volumeOf(found);
  }

  async remove(name: string): Promise<void> {
    await this.info(name);
    await removeSnapshot(this.place, name.slice(prefix.length));
  }

  async setAttributes(name: string, attributes: VolumeAttributes): Promise<void> {
    await this.info(name);
    const snapshot = name.slice(prefix.length);
    if (attributes.notes !== undefined)
      await changeManifest(`${this.place}/${snapshot}`, { notes: attributes.notes });
    if (attributes.protected !== undefined) await protectSnapshot(this.place, snapshot, attributes.protected);
  }
}

export const volumeOf = ({ name, type, vmid, time, size, notes, ...info }: SnapshotInfo): VolumeInfo => ({
  name: prefix + name,
  content: 'backup',
  format: `pbs-${type}`,
  size,
  used: size,
  vmid,
  ctime: time,
  ...(notes === undefined ? {} : { notes }),
  ...(info.protected ? { protected: true } : {}),
  ...(info.verified === undefined ? {} : { verified: info.verified }),
  ...(info.immutableUntil === undefined ? {} : { immutableUntil: info.immutableUntil }),
  ...(info.encrypted === undefined ? {} : { encrypted: info.encrypted }),
  ...(info.unreadable === undefined ? {} : { unreadable: info.unreadable }),
  ...(info.version === undefined ? {} : { version: info.version }),
});
