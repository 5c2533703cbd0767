/** Creates, changes and removes standby jobs. None of this touches a standby. */
import { digestMismatch, ParameterError, RyokanError } from '@ryokan/api/errors.ts';
import type { ParamsOf } from '@ryokan/api/method.ts';
import {
  standbyDefaults,
  standbyJobCreate,
  type standbyJobUpdate,
} from '@ryokan/api/methods/backup/standby.ts';
import type { Retention } from '@ryokan/api/retention.ts';
import { splitList } from '@ryokan/api/schema/formats.ts';
import { msg } from '@ryokan/api/text.ts';
import type { Caller } from '../access/caller.ts';
import { backupsInUse } from '../backup/core/guest-state.ts';
import type { BackupServices } from '../backup/core/services.ts';
import { isLost } from '../backup/restore/replaced-guest.ts';
import { configDigest } from '../config-store/digest.ts';
import { type Section, withValues } from '../config-store/documents/section-document.ts';
import { skipInDryRun } from '../config-store/dry-run.ts';
import { listOf } from '../host/health-check.ts';
import { changeJob, createJob, lastRunsFolder, removeJob, runsFolder } from '../tasks/jobs/jobs.ts';
import type { TaskContext } from '../tasks/task.ts';
import {
  jobFromSection,
  jobLockName,
  requireStandbyJob,
  type StandbyJobConfig,
  standbyJobsOf,
  standbySection,
} from './job.ts';
import { notDeduplicating, removePoint } from './points.ts';
import { guestRecords, guestsOfJob, updateRecord } from './records.ts';
import { rehearsalJob } from './rehearsal-reports.ts';
import { selectGuests } from './selection.ts';

type Author = Pick<Caller, 'user' | 'isRoot'>;
type Settings = Readonly<Record<string, string | number | boolean | undefined>>;

const requiredOptions = ['id', 'node', 'source', 'points'];

export const digestOfJob = ({ lines }: Section): string => configDigest(JSON.stringify(lines));

function withSettings(section: Section, settings: Settings): Section {
  const given = Object.entries(settings).filter(([, value]) => value !== undefined);
  const text = (value: unknown) => String(typeof value === 'boolean' ? Number(value) : value);
  const changed = withValues(section, Object.fromEntries(given.map(([key, value]) => [key, [text(value)]])));
  const hasSchedule = changed.lines.some(([key]) => key === 'schedule');
  return hasSchedule ? changed : withValues(changed, { schedule: [standbyDefaults.schedule] });
}

export async function createStandbyJob(
  services: BackupServices,
  { id, node = services.settings.node, ...settings }: ParamsOf<typeof standbyJobCreate>,
  author: Author,
): Promise<void> {
  const section = withSettings({ type: standbySection, id, lines: [] }, { ...settings, node });
  await assertValid(services, section, { ...settings, node }, author);
  await createJob(services.store, section, author.user);
  await forgetRemovedGuests(services, jobFromSection(section), author.user);
}

/**
 * Creates or changes the temporary job of a failback, which runs only on request. Its points may be on any storage that
 * can hold deduplicated backups, because a new installation has none that deduplicates by default.
 */
export async function saveFailbackJob(
  services: BackupServices,
  id: string,
  { points, ...settings }: Settings,
  author: Author,
): Promise<void> {
  const { store } = services;
  const earlier = standbyJobsOf(store).find((job) => job.id === id)?.section;
  const values = { ...settings, points, node: services.settings.node, enabled: false };
  const section = withSettings(earlier ?? { type: standbySection, id, lines: [] }, values);
  await assertValid(services, section, settings, author);
  services.storage.assertContentAllowed(String(points), 'backup');
  if (earlier) await changeJob(store, standbySection, id, () => section, author.user);
  else await createJob(store, section, author.user);
}

/** Drops the records of an earlier job with this ID whose standby and recovery points the user has removed since. */
async function forgetRemovedGuests(
  services: BackupServices,
  job: StandbyJobConfig,
  author: string,
): Promise<void> {
  for (const { key, state, points } of guestsOfJob(services.store, job, () => {})) {
    if (state !== 'pending') continue;
    const lost = await Promise.all(points.map(({ volid }) => isLost(services, volid)));
    if (lost.every(Boolean))
      await services.store.commit([], [{ path: guestRecords.path(job.id, key), text: null }], { author });
  }
}

export async function changeStandbyJob(
  services: BackupServices,
  { id, digest, delete: removedList = '', ...settings }: ParamsOf<typeof standbyJobUpdate>,
  author: Author,
): Promise<void> {
  const removed = splitList(removedList);
  const invalid = removed.find(
    (key) => requiredOptions.includes(key) || !Object.hasOwn(standbyJobCreate.params.properties, key),
  );
  if (invalid !== undefined)
    throw new ParameterError({
      delete: msg`[standby.notRemovable] '${invalid}' is not an optional setting of a standby job`,
    });
  const edit = (section: Section) => {
    if (digest !== undefined && digest !== digestOfJob(section)) throw digestMismatch();
    return withSettings(
      withValues(section, Object.fromEntries(removed.map((key) => [key, undefined]))),
      settings,
    );
  };
  const { section } = requireStandbyJob(services.store, id);
  const changed = Object.entries(settings).filter(
    ([key, value]) => digestOfJob(withSettings(section, { [key]: value })) !== digestOfJob(section),
  );
  await assertValid(services, edit(section), Object.fromEntries(changed), author);
  await changeJob(services.store, standbySection, id, edit, author.user);
}

/** Checks only the storages in `changed`, so that a job can be disabled while they are unavailable. */
async function assertValid(
  { storage, settings, membership }: BackupServices,
  section: Section,
  changed: Settings,
  { isRoot }: Author,
): Promise<void> {
  const job = jobFromSection(section);
  job.retention();
  if (changed.node && !Object.keys(membership.members?.nodes ?? { [settings.node]: true }).includes(job.node))
    throw new ParameterError({ node: msg`[node.missing] node '${job.node}' does not exist` });
  // Another source could bring another party's privileged containers.
  if (job.allowsPrivileged && !isRoot && (changed['allow-privileged'] || changed.source))
    throw new RyokanError(
      'forbidden',
      msg`[standby.privilegedNeedsRoot] only root@pam can let a standby job follow privileged containers`,
    );
  if (job.source === job.points)
    throw new ParameterError({
      points: msg`[standby.pointsOnSource] the source is only read, so the recovery points need another storage`,
    });
  const mapped = splitList(String(changed['storage-map'] ?? '')).map((pair) => pair.split('=')[1]);
  for (const id of [changed.storage, ...mapped]) if (id) storage.config(String(id));
  for (const id of [changed.source, changed.points])
    if (id) storage.assertContentAllowed(String(id), 'backup');
  if (changed.points && job.node === settings.node && !(await storage.driver(job.points)).datastore?.isTarget)
    throw notDeduplicating(job.points);
}

/** Removes the recovery points that only served a failback. Those of all other guests are kept, with a warning. */
export async function removeStandbyJob(
  services: BackupServices,
  id: string,
  author: string,
  task: Pick<TaskContext, 'log' | 'warn'> = { log() {}, warn() {} },
): Promise<void> {
  const { store, locks } = services;
  const job = requireStandbyJob(store, id);
  const holder = locks.holder(jobLockName(id));
  if (holder)
    throw new RyokanError(
      'locked',
      msg`[standby.jobBusy] the standby job '${id}' is running (${holder}). Stop that task, or wait for it to end`,
    );
  await removeFailbackPoints(services, job, task);
  const left = guestsOfJob(store, job, () => {}).flatMap(({ points }) => points);
  if (left.length > 0)
    task.warn(
      msg`[standby.pointsKept] these protected recovery points stay until a later job adopts them, or until you remove them: ${listOf(left.map(({ volid }) => volid))}`,
    );
  // A later job adopts the recovery points, and a main site that returns must still learn of the failovers.
  const kept = guestsOfJob(store, job, () => {})
    .filter(
      ({ state, points, takenFrom }) => points.length > 0 || (state === 'active' && takenFrom !== undefined),
    )
    .map(({ key }) => key);
  const retention = retentionOf(job);
  for (const key of kept)
    await updateRecord(store, job, key, ({ points }) => ({
      points: points.map((point) => ({ retention, ...point })),
    }));
  const keptPaths = kept.map((key) => guestRecords.path(id, key));
  await removeJob(store, standbySection, id, author);
  const folders = [`standby/${id}/`, lastRunsFolder(rehearsalJob(id)), runsFolder(rehearsalJob(id))];
  for (const { path } of folders.flatMap((folder) => store.list(folder)))
    if (!keptPaths.includes(path)) await store.commit([], [{ path, text: null }], { author });
}

/** Their data is on the disks of the guests, and the other site keeps both its disks and its backups. */
async function removeFailbackPoints(
  services: BackupServices,
  job: StandbyJobConfig,
  task: Pick<TaskContext, 'log' | 'warn'>,
): Promise<void> {
  const { store, settings } = services;
  // On another node, a point on a local storage would seem to be gone.
  if (job.node !== settings.node) return;
  const { inUse } = backupsInUse(store);
  for (const { key, state, isFailback, points } of guestsOfJob(store, job, () => {})) {
    if (state !== 'active' || !isFailback) continue;
    for (const { volid } of points.filter((point) => !inUse.includes(point.volid)))
      if (skipInDryRun(`removes the recovery point '${volid}'`) || (await removePoint(services, volid, task)))
        await updateRecord(store, job, key, (record) => ({
          points: record.points.filter((point) => point.volid !== volid),
        }));
  }
}

/** A job whose retention is invalid has pruned nothing, and must still be removable. */
function retentionOf(job: StandbyJobConfig): Retention {
  try {
    return job.retention();
  } catch {
    return { 'keep-all': true };
  }
}

export async function forgetGuest(
  { store }: BackupServices,
  id: string,
  vmid: number,
  author: string,
): Promise<void> {
  const guests = selectGuests(store, requireStandbyJob(store, id), String(vmid));
  await store.commit(
    [],
    guests.map(({ key }) => ({ path: guestRecords.path(id, key), text: null })),
    { author },
  );
}
