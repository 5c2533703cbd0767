/** Expires the backups that the default job has left on its first storage, as its backups on the new one accumulate. */

import { textOf } from '@ryokan/api/errors.ts';
import { keepsAll, type Retention } from '@ryokan/api/retention.ts';
import { msg } from '@ryokan/api/text.ts';
import type { GuestServices } from '../../../guests/core/guest-services.ts';
import { currentIdentity, isSameGuest } from '../../../guests/core/identity.ts';
import { isForNode, isOn } from '../../../storage/core/config/storage-config.ts';
import { jobs } from '../../../tasks/jobs/jobs.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import {
  defaultRetention,
  firstStorage,
  isDefaultJob,
  isUnchangedDefaultJob,
} from '../../core/default-job.ts';
import { type BackupGuest, jobSectionType } from '../../core/job-selection.ts';
import { parseRetention } from '../../core/options.ts';
import { pruneRecords } from '../../core/ownership.ts';
import { versionOf } from '../../keep/backup-facts.ts';
import type { MarkedBackup, PruneFilter, UpcomingBackup } from '../../keep/guest-marks.ts';
import { inspectBackups } from '../../keep/inspection.ts';
import { knownDamage } from '../../keep/known-damage.ts';
import { backupOf, markedBackups, pruneBackups } from '../../keep/prune.ts';

/** The backup of one guest by a run, with the storage and the retention of that run. */
interface GuestRun extends Pick<BackupGuest, 'type' | 'vmid'> {
  readonly job: string | undefined;
  readonly storage: string;
  readonly retention: Retention;
}

type Successor = Omit<UpcomingBackup, 'origin'> & { readonly volid?: string };

/**
 * `volid` is the complete backup that the run has made. Returns true if a backup may have been removed. A failure is
 * only a warning, because the new backup is good.
 */
export async function pruneFirstStorage(
  services: GuestServices,
  run: GuestRun,
  volid: string,
  task: TaskContext,
): Promise<boolean> {
  try {
    const retention = await retentionFor(services, run);
    const successors = retention ? await goodBackups(services, run, task.signal, task) : [];
    if (!retention || !successors.some((backup) => backup.volid === volid)) return false;
    await pruneBackups(
      services.storage,
      firstStorage,
      retention,
      filterOf(services, run, successors, task),
      task,
    );
    return true;
  } catch (error) {
    task.signal.throwIfAborted();
    task.warn(
      msg`[backup.firstStorageNotPruned] the earlier backups of this job on storage '${firstStorage}' could not be pruned: ${textOf(error)}`,
    );
    return false;
  }
}

/** Predicts what `pruneFirstStorage` removes after the next backup. */
export async function expiredOnFirstStorage(
  services: GuestServices,
  run: GuestRun,
  signal: AbortSignal,
): Promise<MarkedBackup[]> {
  const { type, vmid } = run;
  const [retention, identity] = [await retentionFor(services, run), currentIdentity(services.store, vmid)];
  if (!retention || !identity) return [];
  const successors = [...(await goodBackups(services, run, signal)), { type, vmid, identity }];
  const filter = filterOf(services, run, successors);
  const marked = await markedBackups(services.storage, firstStorage, retention, filter, signal);
  return marked.filter(({ mark }) => mark === 'remove');
}

/** Counts the successors as if the job had written them to the first storage, and spares the backups of anything else. */
const filterOf = (
  services: GuestServices,
  { type, vmid, job }: GuestRun,
  successors: readonly Successor[],
  task?: TaskContext,
): PruneFilter => ({
  type,
  vmid,
  cause: { kind: 'backup', job },
  upcoming: () => successors.map((backup) => ({ ...backup, origin: { job, storage: firstStorage } })),
  selects: (origin) => origin?.job === job && origin?.storage === firstStorage,
  ...pruneRecords(services),
  knownDamage: knownDamage(services, task),
});

/** Returns undefined if there is nothing to prune. */
async function retentionFor(
  { store, storage: storages, settings }: GuestServices,
  run: GuestRun,
): Promise<Retention | undefined> {
  if (!isDefaultJob(run.job) || run.storage === firstStorage) return undefined;
  const first = storages.configs().find(({ storage }) => storage === firstStorage);
  if (!first || isOn(first.properties.disable) || !isForNode(first, settings.node)) return undefined;
  const { type, properties } = storages.config(run.storage);
  // The job leaves the pruning of a backup server to that server, which cannot reach the first storage.
  const isLeftToServer =
    type === 'pbs' &&
    properties['prune-backups'] === undefined &&
    jobs(store, jobSectionType).some((job) => job.id === run.job && isUnchangedDefaultJob(job));
  const retention = isLeftToServer ? parseRetention(defaultRetention) : run.retention;
  if (keepsAll(retention)) return undefined;
  const left = await storages.list(firstStorage, { content: 'backup', vmid: run.vmid });
  return left.length > 0 ? retention : undefined;
}

/** Returns the job's intact backups of the present guest on the storage of the run. */
async function goodBackups(
  services: GuestServices,
  { job, storage, type, vmid }: GuestRun,
  signal: AbortSignal,
  task?: TaskContext,
): Promise<Successor[]> {
  const listed = await services.storage.list(storage, { content: 'backup', vmid });
  if (listed.some(({ unreadable, spreadsDamage }) => unreadable || spreadsDamage)) return [];
  const counted = listed
    .map((volume) => ({ ...backupOf(volume), version: versionOf(volume) }))
    .filter((backup) => backup.type === type && !backup.damaged && !backup.protected && !backup.renamed);
  const isDamaged = await knownDamage(services, task)?.(storage, listed, signal);
  const found = await inspectBackups(services.storage, storage, counted, {
    isDamaged,
    signal,
    rereads: task !== undefined,
  });
  const guest = currentIdentity(services.store, vmid);
  return counted.flatMap(({ volid, ctime }) => {
    const [identity, origin] = [found.identities.get(volid), found.origins.get(volid)];
    const isOfJob = origin?.job === job && origin?.storage === storage;
    const isGood = guest && identity && isSameGuest(guest, identity) && !found.incomplete.has(volid);
    return isOfJob && isGood ? [{ type, vmid, identity, ctime, volid }] : [];
  });
}
