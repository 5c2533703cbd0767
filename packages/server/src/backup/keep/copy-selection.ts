/** Decides which backups a copy to a second storage transfers. */
import { formatVolumeId, isDeduplicated, parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { isSameGuest } from '../../guests/core/identity.ts';
import type { Volume } from '../../storage/core/manager.ts';
import type { Datastore, StoredBackup } from '../../storage/datastore/datastore.ts';
import { parseSnapshotName, type SnapshotInfo } from '../../storage/datastore/snapshots.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { ownershipOf } from '../core/ownership.ts';
import { identityIn, readBackupIdentity } from './backup-identity.ts';
import { latestWithLostChunks } from './lost-chunks.ts';
import type { BackupCopyRequest } from './send-backups.ts';

export type ListedBackup = Pick<SnapshotInfo, 'name' | 'type' | 'vmid' | 'time'>;

export const guestOf = ({ type, vmid }: ListedBackup) => `${type}/${vmid}`;

/** A local or remote source of backups to copy. */
export interface CopySource {
  list(): Promise<readonly ListedBackup[]>;
  open(name: string): Promise<StoredBackup>;
  /** Returns the complete notes of a backup. The list of a backup server has only their first line. */
  info(name: string): Promise<{ readonly notes?: string } | undefined>;
}

export const localSource = (
  storage: GuestServices['storage'],
  from: string,
  datastore: Datastore,
): CopySource => ({
  list: async () => (await storage.list(from, { content: 'backup' })).flatMap(snapshotInfoOf),
  open: (name) => datastore.open(name),
  info: (name) => storage.info(formatVolumeId(from, `backup/${name}`)),
});

/** Returns the backups that the target lacks, oldest first. Changes nothing. */
export async function backupsToCopy(
  services: GuestServices,
  source: CopySource,
  { from, to, vmids }: BackupCopyRequest,
  task: Pick<TaskContext, 'warn' | 'signal'>,
): Promise<ListedBackup[]> {
  const { storage: storages } = services;
  const isSelected = ({ vmid }: ListedBackup) => !vmids || vmids.has(vmid);
  const existing = (await storages.list(to, { content: 'backup' }))
    .flatMap(snapshotInfoOf)
    .filter(isSelected);
  for (const { volid, unreadable } of existing)
    if (unreadable)
      task.warn(
        msg`[backup.copyUnreadable] '${volid}' does not count as a copy, because it cannot be read: ${unreadable}. Repair the storage or remove that backup`,
      );
  const copies = existing.filter(({ unreadable, verified }) => !unreadable && verified !== 'failed');
  const newest = newestPerGuest(copies);
  const offered = (await source.list()).filter(isSelected);
  if (vmids && offered.length === 0)
    task.warn(
      msg`[backup.nothingToCopy] storage '${from}' has no deduplicated backup of the selected guests`,
    );
  const overtaken = await overtakenByOtherSite(services, source, offered, copies, task.signal);
  // The time 0 stands for a directory that cannot be listed. Its copy fails, which reports it.
  const missing = offered
    .filter((backup) => backup.time === 0 || backup.time > (newest.get(guestOf(backup))?.time ?? 0))
    .concat(overtaken)
    .sort((a, b) => a.time - b.time);
  const latest = [...newest.values()].map(({ volid, vmid, time }) => ({ volid, vmid, ctime: time }));
  const damaged = await latestWithLostChunks(storages, to, latest);
  for (const [guest, backup] of newestPerGuest(offered)) {
    const later = newest.get(guest);
    if (!later || missing.includes(backup)) continue;
    // Copying the backup again stores the lost chunks, which also repairs the earlier copies that share them.
    if (damaged.has(later.volid) && hasTimeOf(backup, later)) {
      missing.push(backup);
      continue;
    }
    // The time does not identify a copy, because another cluster may back up the same VMID on the same schedule.
    const candidates = copies.filter(
      (copy) =>
        guestOf(copy) === guest && copy.time >= backup.time && (copy === later || hasTimeOf(backup, copy)),
    );
    if (await isCoveredBy(storages, source, backup, candidates, task.signal)) continue;
    task.warn(
      msg`[backup.copyHidden] '${formatVolumeId(from, `backup/${backup.name}`)}' was not copied, because '${later.volid}' has a later date. That backup is dated in the future or belongs to another guest. Remove it, or copy to another storage`,
    );
  }
  return missing;
}

/** A backup's time moves ahead if its name is taken. */
const timeMarginSeconds = 60;

const newestPerGuest = <Backup extends ListedBackup>(backups: readonly Backup[]): Map<string, Backup> =>
  new Map(backups.toSorted((a, b) => a.time - b.time).map((backup) => [guestOf(backup), backup]));

const hasTimeOf = (backup: ListedBackup, copy: { readonly time: number }): boolean =>
  copy.time <= backup.time + timeMarginSeconds;

const identityAtSource = (source: CopySource, { name }: ListedBackup, signal: AbortSignal) =>
  source.open(name).then((stored) => identityIn(stored, signal).finally(() => stored.close()));

/** Returns this cluster's backups whose only later copies are from another site that has the same guest, as in a drill. */
async function overtakenByOtherSite(
  services: GuestServices,
  source: CopySource,
  offered: readonly ListedBackup[],
  copies: readonly (ListedBackup & { readonly volid: string })[],
  signal: AbortSignal,
): Promise<ListedBackup[]> {
  const overtaken: ListedBackup[] = [];
  for (const [guest, newest] of newestPerGuest(copies)) {
    const earlier = offered.filter((backup) => guestOf(backup) === guest && backup.time <= newest.time);
    if (earlier.length === 0) continue;
    const ownership = await ownershipOf(services, newest.vmid);
    let copiedUntil = 0;
    for (const copy of copies.filter((other) => guestOf(other) === guest).sort((a, b) => b.time - a.time)) {
      const identity = await readBackupIdentity(services.storage, copy.volid, signal).catch(() => undefined);
      if (identity && ownership.isOfOtherSite(identity, copy.time)) continue;
      copiedUntil = copy.time;
      break;
    }
    for (const backup of earlier.filter(({ time }) => time > copiedUntil)) {
      const identity = await identityAtSource(source, backup, signal).catch(() => undefined);
      if (identity && ownership.isOwn(identity, backup.time)) overtaken.push(backup);
    }
  }
  return overtaken;
}

/** Returns false if each of the `later` backups has a wrong date, or is known to belong to another guest. */
async function isCoveredBy(
  storages: GuestServices['storage'],
  source: CopySource,
  backup: ListedBackup,
  later: readonly { readonly volid: string; readonly time: number }[],
  signal: AbortSignal,
): Promise<boolean> {
  for (const copy of later) {
    if (!hasTimeOf(backup, copy) && copy.time > Date.now() / 1000 + timeMarginSeconds) continue;
    const [own, other] = await Promise.all([
      identityAtSource(source, backup, signal),
      readBackupIdentity(storages, copy.volid, signal),
    ]).catch(() => []);
    if (!own || !other || isSameGuest(own, other)) return true;
  }
  return false;
}

function snapshotInfoOf({ volid, unreadable, verified }: Volume) {
  const { name } = parseVolumeId(volid);
  const own = isDeduplicated(name) ? name.slice('backup/'.length) : '';
  const parts = parseSnapshotName(own);
  return parts ? [{ ...parts, name: own, volid, unreadable, verified }] : [];
}
