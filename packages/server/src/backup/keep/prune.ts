/** Applies retention rules to the backups on a storage and removes the expired ones. */

import { textOf } from '@ryokan/api/errors.ts';
import {
  keepsAll,
  type Mark,
  markBackups,
  type Retention,
  type RetentionCandidate,
} from '@ryokan/api/retention.ts';
import { isDeduplicated, isRenamedBackup, parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import type { GuestType } from '../../guests/core/guest-store.ts';
import type { GuestIdentity } from '../../guests/core/identity.ts';
import type { StorageManager, Volume } from '../../storage/core/manager.ts';
import { discardedText } from '../../storage/datastore/free-space.ts';
import { isPermissionFailure } from '../../storage/datastore/pbs/api.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { mapConcurrent } from '../../util/map-concurrent.ts';
import { withOperationCache } from '../../util/operation-cache.ts';
import type { Adoption } from '../core/guest-state.ts';
import { instanceOf, type Ownership } from '../core/ownership.ts';
import { guestTypeOf } from '../core/source.ts';
import { ownerKey } from './backup-identity.ts';
import { type DamageCheck, type Inspection, inspectBackups, maxConcurrentBackups } from './inspection.ts';

/** The operations that retention needs. The folder of `vzdump --dumpdir` provides them too. */
export type BackupStorages = Pick<StorageManager, 'list' | 'remove' | 'path' | 'driver'>;

export interface PruneFilter {
  readonly type?: GuestType | undefined;
  readonly vmid?: number | undefined;
  /** Volume ID of a backup. Only the backups of the same guest are pruned, not those of others with its VMID. */
  readonly sameGuestAs?: string | undefined;
  /** Like `sameGuestAs`, but files that are not archives are pruned too, because they belong to no other guest. */
  readonly guest?: GuestIdentity | undefined;
  /** Volume IDs of backups that must be kept. They match on any storage, because two storages may share a datastore. */
  readonly inUse?: readonly string[];
  /** Returns true if it is unknown whether the backup is in use, so that it must be kept. */
  readonly mayBeInUse?: (backup: RetentionCandidate) => boolean;
  readonly adoptionOf?: (vmid: number) => Adoption | undefined;
  readonly ownershipOf?: (vmid: number) => Promise<Ownership>;
  /** Replaces `StoredBackup.hasLostChunk` on a datastore that has no quarantine. */
  readonly knownDamage?:
    | ((storage: string, listed: readonly Volume[], signal: AbortSignal) => Promise<DamageCheck | undefined>)
    | undefined;
}

export interface MarkedBackup extends RetentionCandidate {
  readonly mark: Mark;
  /** Why the backup cannot be read. */
  readonly unreadable?: string | undefined;
  readonly spreadsDamage?: boolean | undefined;
  /** Why the backup's guest could not be determined. Such a backup is kept. */
  readonly problem?: AnyText;
  /** True if the backup is kept because it belongs to another guest than the one that is pruned. */
  readonly isOfOtherGuest?: true;
  /** True if the backup is kept because this cluster is not known to have made it. */
  readonly isOfOtherSite?: true;
  /** True if the backup has expired, and is kept only because of `PruneFilter.mayBeInUse`. */
  readonly mayBeInUse?: true;
}

/**
 * Returns the backups with their retention marks, newest first. A guest with an unreadable backup keeps all of
 * its backups, because the unreadable one might take the place of the last good one. The same holds while newer
 * backups might share the chunks of a damaged one.
 */
export function markedBackups(
  storages: BackupStorages,
  storage: string,
  retention: Retention,
  filter: PruneFilter = {},
  signal = new AbortController().signal,
): Promise<MarkedBackup[]> {
  return withOperationCache(() => listAndMark(storages, storage, retention, filter, signal));
}

async function listAndMark(
  storages: BackupStorages,
  storage: string,
  retention: Retention,
  filter: PruneFilter,
  signal: AbortSignal,
): Promise<MarkedBackup[]> {
  const { type, vmid } = filter;
  const listed = await storages.list(storage, { content: 'backup', ...(vmid === undefined ? {} : { vmid }) });
  const all = listed.map((volume) => ({
    ...backupOf(volume),
    unreadable: volume.unreadable,
    spreadsDamage: volume.spreadsDamage,
  }));
  const wanted = all.filter(
    (candidate) =>
      (type === undefined || candidate.type === type) && (vmid === undefined || candidate.vmid === vmid),
  );
  wanted.sort((a, b) => b.ctime - a.ctime);
  const marks = markBackups(wanted, retention);
  const uncertain = new Set(
    wanted.filter((backup) => backup.unreadable || backup.spreadsDamage).map((backup) => backup.vmid),
  );
  const marked = wanted.map((backup, index): MarkedBackup => {
    const mark = marks[index] ?? 'keep';
    return { ...backup, mark: mark === 'remove' && uncertain.has(backup.vmid) ? 'keep' : mark };
  });
  // Reading a config takes time, so backups are only attributed to guests where something would be removed.
  const expiring = new Set(marked.filter(({ mark }) => mark === 'remove').map((backup) => backup.vmid));
  const isDamaged = expiring.size > 0 ? await filter.knownDamage?.(storage, listed, signal) : undefined;
  const candidates = marked.filter((backup) => expiring.has(backup.vmid) && backup.mark !== 'renamed');
  const toRead = candidates.filter(({ volid, mark }) => mark !== 'protected' || volid === filter.sameGuestAs);
  const inspection = await inspectBackups(storages, storage, toRead, isDamaged, signal);
  const revised = new Map<string, MarkedBackup>();
  for (const id of expiring) {
    const group = candidates.filter((backup) => backup.vmid === id);
    const ownership = id === undefined ? undefined : await filter.ownershipOf?.(id);
    for (const backup of markPerGuest(group, retention, filter, inspection, ownership))
      revised.set(backup.volid, backup);
  }
  const inUse = new Set(filter.inUse?.map((volid) => parseVolumeId(volid).name));
  return marked
    .map((backup) => revised.get(backup.volid) ?? backup)
    .map((backup): MarkedBackup => {
      if (backup.mark !== 'remove') return backup;
      if (inUse.has(parseVolumeId(backup.volid).name)) return { ...backup, mark: 'keep' };
      return filter.mayBeInUse?.(backup) ? { ...backup, mark: 'keep', mayBeInUse: true } : backup;
    });
}

/** Applies the retention separately to each guest that has used the VMID of these backups, and to each of its sites. */
function markPerGuest(
  backups: readonly MarkedBackup[],
  retention: Retention,
  { sameGuestAs, guest, adoptionOf }: PruneFilter,
  { identities, problems, incomplete }: Inspection,
  ownership: Ownership | undefined,
): MarkedBackup[] {
  // The backup of `sameGuestAs` says nothing about the guests of another VMID.
  const model = backups.find(({ volid }) => volid === sameGuestAs);
  const target = sameGuestAs === undefined ? guest : model && identities.get(model.volid);
  const known = [target, ...backups.map(({ volid }) => identities.get(volid))].flatMap(
    (identity) => identity ?? [],
  );
  const isCovered = (identity: GuestIdentity | undefined) => {
    if (!identity || !target) return sameGuestAs === undefined;
    return ownerKey(identity, known) === ownerKey(target, known);
  };
  const adoption = adoptionOf?.(backups[0]?.vmid ?? 0);
  const isAdopted = ({ volid }: RetentionCandidate) => adoption?.volumes.includes(volid) === true;
  const ownerOf = (backup: MarkedBackup) =>
    isAdopted(backup) ? adoption?.guest : identities.get(backup.volid);
  const isOfOtherSite = (backup: MarkedBackup) => {
    const identity = ownerOf(backup);
    return identity && ownership?.isOfOtherSite(identity, backup.ctime);
  };
  const seriesOf = (identity: GuestIdentity, { ctime }: MarkedBackup) =>
    `${ownerKey(identity, known)} ${ownership?.isOwn(identity, ctime) === false ? instanceOf(identity) : 'own'}`;
  const covered = backups.flatMap((backup) => {
    const identity = ownerOf(backup);
    if (!identities.has(backup.volid) || !isCovered(identity) || isOfOtherSite(backup)) return [];
    const damaged = backup.damaged || incomplete.has(backup.volid);
    return [{ ...backup, damaged, owner: identity && seriesOf(identity, backup) }];
  });
  const expiredAmong = (candidates: readonly RetentionCandidate[]) => {
    const marks = markBackups(candidates, retention);
    return candidates.filter((_, index) => marks[index] === 'remove');
  };
  // An adopted backup holds the data of another guest, so it must not displace one of the guest's own.
  const own = covered.filter((backup) => !isAdopted(backup));
  const expired = new Set(
    [...expiredAmong(own), ...expiredAmong(covered).filter(isAdopted)].map(({ volid }) => volid),
  );
  return backups.map((backup) => {
    if (backup.mark === 'protected') return backup;
    const problem = problems.get(backup.volid);
    const owner = ownerOf(backup);
    return {
      ...backup,
      mark: expired.has(backup.volid) ? 'remove' : 'keep',
      ...(problem === undefined ? {} : { problem }),
      ...(owner && target && !isCovered(owner) ? { isOfOtherGuest: true } : {}),
      ...(isOfOtherSite(backup) ? { isOfOtherSite: true } : {}),
    };
  });
}

/**
 * Removes the backups that retention does not keep, oldest first. If a removal fails, it logs a warning and
 * continues.
 */
export async function pruneBackups(
  storages: BackupStorages,
  storage: string,
  retention: Retention,
  filter: PruneFilter,
  task: Pick<TaskContext, 'log' | 'warn' | 'signal'>,
): Promise<void> {
  const marked = await markedBackups(storages, storage, retention, filter, task.signal);
  const uncovered = marked.filter(({ isOfOtherGuest }) => isOfOtherGuest).length;
  if (uncovered > 0)
    task.log(
      msg`[reclaim.skippedByPrune] retention skips the backups of other guests with this VMID (${uncovered}). To adopt or remove them, see: pvesm reclaimable`,
    );
  // A task that copies the backups of another site adds to them with every run.
  const isGrowing = marked.some(({ volid, isOfOtherSite }) => isOfOtherSite && volid === filter.sameGuestAs);
  for (const vmid of new Set(marked.flatMap(({ isOfOtherSite, vmid }) => (isOfOtherSite && vmid) || [])))
    task[isGrowing ? 'warn' : 'log'](
      msg`[reclaim.otherSiteSkipped] retention skips the backups of guest ${vmid} that another site has made. If that site no longer needs them, run: pvesm adopt-backups ${storage} ${vmid}`,
    );
  if (marked.some(({ mayBeInUse }) => mayBeInUse))
    task.warn(
      msg`[backup.pruneMaybeNeeded] Expired backups are kept, because an unfinished restore may depend on them. Correct or remove the damaged file in /etc/pve/backup-state that the health check names`,
    );
  for (const { volid, problem } of marked) {
    if (problem === undefined) continue;
    task.warn(
      msg`[backup.ownerUnknown] backup '${volid}' is exempt from retention, because its configuration cannot be read: ${problem}`,
    );
  }
  for (const { volid, unreadable } of marked)
    if (unreadable)
      task.warn(
        msg`[backup.pruneUnreadable] No backup of this guest is pruned, because '${volid}' cannot be read: ${unreadable}. Repair the storage or remove that backup`,
      );
  for (const { volid } of marked.filter(({ spreadsDamage }) => spreadsDamage))
    task.warn(
      msg`[backup.pruneSpreadsDamage] No backup of this guest is pruned, because '${volid}' is damaged and newer backups may share the damage. Verify the backups on the server`,
    );
  const expired = marked.filter(({ mark }) => mark === 'remove').reverse();
  if (!(await removeBackups(storages, storage, expired, task)))
    return task.warn(
      msg`[backup.pruneNotAllowed] The retention was not applied, because the user of storage '${storage}' may not delete backups on the server. Remove the retention here and let the server prune, or give the user the role DatastorePowerUser`,
    );
  if (!keepsAll(retention) && marked.some(({ volid }) => isDeduplicated(volid)))
    await pruneUnfinished(storages, storage, filter, task);
}

/** Starts the removals in the given order. Stops and returns false if the server does not permit them. */
async function removeBackups(
  storages: BackupStorages,
  storage: string,
  backups: readonly MarkedBackup[],
  task: Pick<TaskContext, 'log' | 'warn' | 'signal'>,
): Promise<boolean> {
  let isPermitted = true;
  const concurrency = (await maxConcurrentBackups(storages, storage, backups)) ?? 1;
  await mapConcurrent(backups.length, concurrency, async (index) => {
    if (!isPermitted) return;
    task.signal.throwIfAborted();
    const { volid } = backups[index] as MarkedBackup;
    try {
      await storages.remove(volid, 'retention');
      task.log(msg`[backup.removed] removed backup '${volid}'`);
    } catch (error) {
      if (isPermissionFailure(error)) isPermitted = false;
      else task.warn(msg`[backup.notRemoved] backup '${volid}' could not be removed: ${textOf(error)}`);
    }
  });
  return isPermitted;
}

async function pruneUnfinished(
  storages: BackupStorages,
  storage: string,
  { type, vmid }: PruneFilter,
  task: Pick<TaskContext, 'log' | 'warn'>,
): Promise<void> {
  try {
    const { datastore } = await storages.driver(storage);
    const removed = await datastore?.pruneUnfinished?.({
      type: type && (type === 'qemu' ? 'vm' : 'ct'),
      vmid,
    });
    for (const name of removed ?? []) task.log(discardedText(name, storage));
  } catch (error) {
    task.warn(
      msg`[backup.unfinishedNotRemoved] unfinished backups on storage '${storage}' could not be removed: ${textOf(error)}`,
    );
  }
}

/** Derives a backup's guest from its name. The guest is unknown if the start of the name has been changed. */
export function backupOf({
  volid,
  vmid,
  ctime = 0,
  immutableUntil = 0,
  ...volume
}: Volume): RetentionCandidate {
  const isProtected = volume.protected || immutableUntil * 1000 > Date.now();
  const { name } = parseVolumeId(volid);
  const named = /^backup\/vzdump-(qemu|lxc)-/.exec(name)?.[1] as GuestType | undefined;
  const type = isDeduplicated(name) ? guestTypeOf(name) : named;
  return vmid === undefined || type === undefined
    ? { volid, ctime, protected: isProtected }
    : {
        volid,
        type,
        vmid,
        ctime,
        protected: isProtected,
        renamed: isRenamedBackup(name),
        damaged: volume.verified === 'failed',
      };
}
