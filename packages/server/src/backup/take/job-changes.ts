/** Creates and changes the jobs that select guests: backup jobs and snapshot jobs. */

import { ParameterError } from '@ryokan/api/errors.ts';
import type { ParamsOf } from '@ryokan/api/method.ts';
import type { backupJobCreate } from '@ryokan/api/methods/backup/backup-jobs.ts';
import { splitList } from '@ryokan/api/schema/formats.ts';
import { msg } from '@ryokan/api/text.ts';
import { type Section, sectionValue, withValues } from '../../config-store/documents/section-document.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import {
  changeJob,
  claimRun,
  createJob,
  isEnabled,
  jobs,
  nodesWithLastRun,
  removeJob,
  requireJob,
} from '../../tasks/jobs/jobs.ts';
import { withoutOutdatedComment } from '../core/default-job.ts';
import { endExclusions, removeFromLists } from '../core/job-lists.ts';
import { conflictIn, hasSelection, isGuestJob, selectsOnly, vmidsIn } from '../core/job-selection.ts';
import type { BackupServices } from '../core/services.ts';

interface JobChange {
  readonly type: string;
  readonly id: string;
  readonly author: string;
  /** Throws to refuse the job that would be saved. */
  readonly check?: (job: Section, before?: Section) => void;
}

export type JobSettings = Omit<ParamsOf<typeof backupJobCreate>, 'id'>;

export async function createGuestJob(
  services: BackupServices,
  { type, id, author, check }: JobChange,
  settings: JobSettings,
): Promise<void> {
  const { store } = services;
  const job = withSettings({ type, id, lines: [] }, settings);
  check?.(job);
  assertJobComplete(job);
  await createJob(store, job, author);
  // Record the job's creation time as its last run on every node. This is the starting point for detecting
  // runs that a node missed while it was down.
  const nodes = Object.keys(services.membership.members?.nodes ?? { [services.settings.node]: true });
  for (const node of nodes) await claimRun(store, job, Date.now(), node);
}

/** Removes the options in `removedKeys` from a job, and then applies `settings`. */
export async function updateGuestJob(
  store: ConfigStore,
  { type, id, author, check }: JobChange,
  settings: JobSettings,
  removedKeys: readonly string[],
): Promise<void> {
  const removed = Object.fromEntries(removedKeys.map((key) => [key, undefined]));
  const edit = (job: Section) => {
    const changed = withoutOutdatedComment(withSettings(withValues(job, removed), settings), job);
    check?.(changed, job);
    assertJobComplete(changed);
    return changed;
  };
  const wasEnabled = isEnabled(requireJob(store, type, id));
  const now = Date.now();
  await changeJob(store, type, id, edit, author);
  // The runs that were due while the job was disabled must not count as missed at the next start of a node.
  const job = requireJob(store, type, id);
  if (!wasEnabled && isEnabled(job))
    for (const node of nodesWithLastRun(store, job)) await claimRun(store, job, now, node);
}

/** Removes a destroyed guest from the `vmid` and `exclude` lists of all jobs. Removes a job that listed only this guest. */
export async function purgeFromJobs(store: ConfigStore, vmid: number, author: string): Promise<void> {
  for (const job of jobs(store).filter(isGuestJob))
    if (selectsOnly(job, vmid)) await removeJob(store, job.type, job.id, author);
  await removeFromLists(store, 'vmid', vmid, author);
  await endExclusions(store, vmid, author);
}

/** Replaces each key of `vmids` with its value in the `vmid` and `exclude` lists of all jobs. */
export async function renumberInJobs(
  store: ConfigStore,
  vmids: ReadonlyMap<number, number>,
  author: string,
): Promise<void> {
  const listed = (job: Section, key: string) => [...vmidsIn(sectionValue(job, key))];
  const keysOf = (job: Section) =>
    ['vmid', 'exclude'].filter((key) => listed(job, key).some((id) => (vmids.get(id) ?? id) !== id));
  const replaced = (job: Section, key: string) =>
    [...new Set(listed(job, key).map((id) => vmids.get(id) ?? id))].join(',');
  const edit = (job: Section) =>
    withValues(job, Object.fromEntries(keysOf(job).map((key) => [key, [replaced(job, key)]])));
  for (const job of jobs(store).filter(isGuestJob))
    if (keysOf(job).length > 0) await changeJob(store, job.type, job.id, edit, author);
}

/** Throws if `createGuestJob` would reject the schedule or the guest selection. */
export const assertValidJob = (settings: JobSettings): void =>
  assertJobComplete(withSettings({ id: '', lines: [] }, settings));

export function assertJobComplete(job: Section): void {
  if (sectionValue(job, 'schedule') === undefined)
    throw new ParameterError({ schedule: msg`[backup.noSchedule] a job needs a schedule, such as 'daily'` });
  if (hasSelection(job)) return;
  throw new ParameterError({
    vmid: msg`[backup.jobWithoutGuests] select guests by ID, a pool, tags, or all`,
  });
}

export function withSettings(job: Section, settings: JobSettings): Section {
  const { starttime, dow, stop: _stop, ...rest } = settings;
  if (starttime !== undefined && rest.schedule !== undefined)
    throw new ParameterError({ starttime: msg`[backup.twoSchedules] specify either schedule or starttime` });
  const conflict = conflictIn(settings);
  if (conflict)
    throw new ParameterError({
      [conflict.ignored]: msg`[backup.selectionConflict] a job cannot combine this option with '${conflict.used}'. Create a job for each selection`,
    });
  const schedule =
    starttime === undefined ? rest.schedule : `${dow ? `${splitList(dow).join(',')} ` : ''}${starttime}`;
  const text = (value: unknown) => (typeof value === 'boolean' ? (value ? '1' : '0') : String(value));
  const given = Object.entries({ ...rest, schedule }).filter(([, value]) => value !== undefined);
  // A new guest selection mode replaces the previous one.
  const selectionModes = ['vmid', 'pool', 'tags', 'all'] as const;
  const selectionMode = selectionModes.find((key) => settings[key]);
  const others = selectionMode === undefined ? [] : selectionModes.filter((key) => key !== selectionMode);
  // The exclusions of the previous mode would silently leave out guests that the new one selects.
  const isNewMode =
    selectionMode !== undefined && selectionMode !== 'all' && sectionValue(job, selectionMode) === undefined;
  return withValues(job, {
    ...(isNewMode ? { exclude: undefined } : {}),
    // A job has one destination.
    ...(settings.storage === undefined ? {} : { dumpdir: undefined }),
    ...(settings.dumpdir === undefined ? {} : { storage: undefined }),
    ...Object.fromEntries(others.map((key) => [key, undefined])),
    // An empty value removes the option. Stored, an empty retention would override that of the storage.
    ...Object.fromEntries(
      given
        .filter(([key]) => !(others as readonly string[]).includes(key))
        .map(([key, value]) => [
          key,
          [value]
            .flat()
            .map(text)
            .filter((item) => item.trim() !== ''),
        ]),
    ),
  });
}
