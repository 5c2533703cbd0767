/** Applies retention rules to the backups on a storage and removes the expired ones. */

import { textOf } from '@ryokan/api/errors.ts';
import { keepsAll, markBackups, type Retention, type RetentionCandidate } from '@ryokan/api/retention.ts';
import { isDeduplicated, isRenamedBackup, parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import type { GuestType } from '../../guests/core/guest-store.ts';
import type { StorageManager, Volume } from '../../storage/core/manager.ts';
import { discardedText } from '../../storage/datastore/free-space.ts';
import { isPermissionFailure } from '../../storage/datastore/pbs/api.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { mapConcurrent } from '../../util/map-concurrent.ts';
import { withOperationCache } from '../../util/operation-cache.ts';
import { guestTypeOf } from '../core/source.ts';
import type { ReadOptions } from './archive-end.ts';
import { versionOf } from './backup-facts.ts';
import { confirmedMarks, findLack, latestUnchanged } from './completeness.ts';
import {
  type GuestMarks,
  type MarkedBackup,
  markPerGuest,
  type PruneFilter,
  type UpcomingBackup,
} from './guest-marks.ts';
import { type InspectionOptions, inspectBackups, maxConcurrentBackups } from './inspection.ts';

export type { PruneFilter };

/** Number of guests whose kept backups are checked at the same time. */
const maxConcurrentChecks = 8;

/** The operations that retention needs. The folder of `vzdump --dumpdir` provides them too. */
export type BackupStorages = Pick<StorageManager, 'list' | 'remove' | 'path' | 'driver' | 'backupIndex'>;

/**
 * Returns the backups with their retention marks, newest first. A guest with an unreadable backup keeps all of
 * its backups, because the unreadable one might take the place of the last good one. The same holds while newer
 * backups might share the chunks of a damaged one. The marks rely on the index of backups, so they are only a preview.
 */
export function markedBackups(
  storages: BackupStorages,
  storage: string,
  retention: Retention,
  filter: PruneFilter = {},
  signal = new AbortController().signal,
): Promise<MarkedBackup[]> {
  return withOperationCache(() => listAndMark(storages, storage, retention, filter, { signal }));
}

/** Applies the retention to a listing, as if all backups of a VMID belonged to one guest and one job. */
function markListed(listed: readonly Volume[], retention: Retention, filter: PruneFilter) {
  const { type, vmid } = filter;
  const all = listed.map(
    (volume): ListedBackup => ({
      ...backupOf(volume),
      version: versionOf(volume),
      unreadable: volume.unreadable,
      spreadsDamage: volume.spreadsDamage,
    }),
  );
  const upcoming = upcomingBackups(all, filter);
  const wanted = [...all, ...upcoming.values()].filter(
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
  return { listed, marked, upcoming, expiring };
}

async function listAndMark(
  storages: BackupStorages,
  storage: string,
  retention: Retention,
  filter: PruneFilter,
  { signal, rereads = false, log }: Omit<InspectionOptions, 'isDamaged'> & Pick<ReadOptions, 'log'>,
): Promise<MarkedBackup[]> {
  const { vmid, isVisible = () => true } = filter;
  const list = async (reread?: readonly number[]) => {
    const all = await storages.list(storage, {
      content: 'backup',
      ...(vmid === undefined ? { reread } : { vmid }),
    });
    return markListed(
      all.filter((volume) => isVisible(volume.vmid)),
      retention,
      filter,
    );
  };
  const first = await list();
  // The listing of one guest does not use the index.
  const reread = rereads && vmid === undefined ? [...first.expiring].flatMap((id) => id ?? []) : [];
  const { listed, marked, upcoming, expiring } = reread.length > 0 ? await list(reread) : first;
  const isDamaged = expiring.size > 0 ? await filter.knownDamage?.(storage, listed, signal) : undefined;
  const candidates = marked.filter((backup) => expiring.has(backup.vmid) && backup.mark !== 'renamed');
  const toRead = candidates.filter(
    ({ volid, mark }) => !upcoming.has(volid) && (mark !== 'protected' || volid === filter.sameGuestAs),
  );
  const inspection = await inspectBackups(storages, storage, toRead, { isDamaged, rereads, signal });
  for (const [volid, { identity, origin }] of upcoming) {
    inspection.identities.set(volid, identity);
    inspection.origins.set(volid, origin);
  }
  const markers: ((lacking: ReadonlySet<string>) => GuestMarks)[] = [];
  for (const [id, group] of Map.groupBy(candidates, (backup) => backup.vmid)) {
    const adoption = id === undefined ? undefined : filter.adoptionOf?.(id);
    const identities = [
      adoption?.guest,
      ...group.map(({ volid }) => inspection.identities.get(volid)),
    ].flatMap((identity) => identity ?? []);
    const ownership = id === undefined ? undefined : await filter.ownershipOf?.(id, identities);
    const rules = id === undefined ? undefined : filter.jobRulesOf?.(storage, id);
    const ofGuest = afterUpcoming(
      filter,
      group
        .map(({ volid }) => volid)
        .filter((volid) => upcoming.has(volid))
        .reverse(),
    );
    markers.push((lacking) => {
      const incomplete =
        lacking.size > 0 ? new Set([...inspection.incomplete, ...lacking]) : inspection.incomplete;
      return markPerGuest(
        group,
        retention,
        ofGuest,
        { ...inspection, incomplete },
        { ownership, rules, adoption },
      );
    });
  }
  const depth = rereads ? 'chunks' : vmid === undefined ? 'changed-files' : 'files';
  const expiringBackups = listed.filter((volume) => expiring.has(volume.vmid));
  const unchanged =
    depth === 'changed-files' ? await latestUnchanged(storages, storage, expiringBackups) : undefined;
  const check = async (backup: MarkedBackup) => {
    const { volid } = backup;
    // A deduplicated backup confirms its chunks when it finishes.
    const isNew = filter.cause?.kind === 'backup' && volid === filter.sameGuestAs && isDeduplicated(volid);
    if (isNew || upcoming.has(volid) || unchanged?.has(volid)) return undefined;
    return findLack(storages, backup, depth, { signal, log });
  };
  const revised = new Map<string, MarkedBackup>();
  await mapConcurrent(markers.length, maxConcurrentChecks, async (index) => {
    signal.throwIfAborted();
    for (const backup of await confirmedMarks(markers[index] as (typeof markers)[number], check))
      revised.set(backup.volid, backup);
  });
  const inUse = new Set(filter.inUse?.map((volid) => parseVolumeId(volid).name));
  return marked
    .filter(({ volid }) => !upcoming.has(volid))
    .map((backup) => revised.get(backup.volid) ?? backup)
    .map((backup): MarkedBackup => {
      if (backup.mark !== 'remove') return backup;
      // The backups of a guest that has got a new one between the two listings were not read again.
      if (!first.expiring.has(backup.vmid)) return { ...backup, mark: 'keep' };
      if (inUse.has(parseVolumeId(backup.volid).name)) return { ...backup, mark: 'keep' };
      return filter.mayBeInUse?.(backup) ? { ...backup, mark: 'keep', mayBeInUse: true } : backup;
    });
}

type ListedBackup = Omit<MarkedBackup, 'mark'>;

/** Returns the backups that a preview assumes, by a stand-in for their volume ID. */
function upcomingBackups(listed: readonly ListedBackup[], { upcoming }: PruneFilter) {
  const assumed = new Map<string, ListedBackup & UpcomingBackup>();
  const newest = new Map(
    listed.toSorted((a, b) => a.ctime - b.ctime).map(({ vmid, ctime }) => [vmid, ctime]),
  );
  for (const [vmid, newestTime] of newest) {
    let last = newestTime;
    for (const backup of (vmid !== undefined && upcoming?.(vmid)) || []) {
      const volid = `upcoming-${assumed.size}`;
      const ctime = backup.ctime ?? Math.max(Math.floor(Date.now() / 1000), last + 1);
      assumed.set(volid, { ...backup, volid, ctime });
      last = Math.max(last, ctime);
    }
  }
  return assumed;
}

/** Returns the filter that the prune would have after these backups of one VMID had been added. */
function afterUpcoming(filter: PruneFilter, volids: readonly string[]): PruneFilter {
  if (!filter.upcoming) return filter;
  // Without a new backup, the stand-in matches no guest, and so nothing is pruned.
  const sameGuestAs = volids.at(-1) ?? 'none';
  return {
    ...filter,
    sameGuestAs,
    ...(filter.cause?.kind === 'copy' && { cause: { ...filter.cause, volids } }),
  };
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
  const marked = await withOperationCache(() =>
    listAndMark(storages, storage, retention, filter, {
      signal: task.signal,
      rereads: true,
      log: (line) => task.log(line),
    }),
  );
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
  const unknown = marked.filter(({ isOfUnknownGuest }) => isOfUnknownGuest).length;
  if (unknown > 0)
    task.log(
      msg`[backup.pruneUnknownGuests] retention skips the backups of guests that this cluster has no record of (${unknown}). To remove them, see: pvesm reclaimable`,
    );
  if (filter.cause?.kind === 'request' && filter.cause.job === undefined)
    for (const job of new Set(marked.flatMap(({ keptForJob }) => keptForJob ?? [])))
      task.log(
        msg`[backup.pruneKeptForJob] the backups that job '${job}' keeps are not removed. To apply this retention to them, add: --job ${job}`,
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
  for (const { volid, lack } of marked)
    if (lack !== undefined)
      task.warn(
        msg`[backup.pruneIncomplete] Retention does not count the backup '${volid}', because it is incomplete: ${lack}. Back the guest up again, or remove that backup`,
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
export function backupOf(volume: Volume): RetentionCandidate {
  const { volid, vmid, ctime = 0, immutableUntil = 0 } = volume;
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
