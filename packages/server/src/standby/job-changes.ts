/** Creates, changes and removes standby jobs. None of this touches a standby or a recovery point. */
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
import type { BackupServices } from '../backup/core/services.ts';
import { isLost } from '../backup/restore/replaced-guest.ts';
import { configDigest } from '../config-store/digest.ts';
import { type Section, withValues } from '../config-store/documents/section-document.ts';
import { changeJob, createJob, removeJob } from '../tasks/jobs/jobs.ts';
import {
  jobFromSection,
  jobLockName,
  requireStandbyJob,
  type StandbyJobConfig,
  standbySection,
} from './job.ts';
import { notDeduplicating } from './points.ts';
import { guestRecords, guestsOfJob, updateRecord } from './records.ts';
import { scheduleStateFolder } from './rehearsal-reports.ts';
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

export async function removeStandbyJob(
  { store, locks }: BackupServices,
  id: string,
  author: string,
): Promise<void> {
  const job = requireStandbyJob(store, id);
  const holder = locks.holder(jobLockName(id));
  if (holder)
    throw new RyokanError(
      'locked',
      msg`[standby.jobBusy] the standby job '${id}' is running (${holder}). Stop that task, or wait for it to end`,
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
  for (const { path } of [`standby/${id}/`, scheduleStateFolder(id)].flatMap((folder) => store.list(folder)))
    if (!keptPaths.includes(path)) await store.commit([], [{ path, text: null }], { author });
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
