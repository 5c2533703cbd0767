/** Creates and changes power jobs and update jobs. */
import { digestMismatch, ParameterError, RyokanError } from '@ryokan/api/errors.ts';
import type { ParamsOf } from '@ryokan/api/method.ts';
import { splitList } from '@ryokan/api/schema/formats.ts';
import { msg } from '@ryokan/api/text.ts';
import type { Caller } from '../access/caller.ts';
import { vmidsIn } from '../backup/core/job-selection.ts';
import { assertJobComplete, withSettings } from '../backup/take/job-changes.ts';
import { requireClass } from '../classes/documents.ts';
import { everyNodeHas } from '../cluster/features.ts';
import { readMembers } from '../cluster/members-document.ts';
import { type Section, sectionValue, withValues } from '../config-store/documents/section-document.ts';
import type { ConfigStore } from '../config-store/store.ts';
import { requireGuestOwner } from '../guests/core/guest-store.ts';
import { changeJob, claimRun, createJob, jobDigest, jobs, requireJob } from '../tasks/jobs/jobs.ts';
import { actionOf, authorizeJob, authorizeNewOwner, identityEntry } from './jobs.ts';
import { type JobKind, powerKind, type updateKind } from './kinds.ts';

type Update = ParamsOf<(typeof powerKind)['update']> & ParamsOf<(typeof updateKind)['update']>;
type Settings = Omit<Update, 'id' | 'digest' | 'delete'>;

/** Teachers are not administrators, and all jobs share one document. */
const maxJobsPerClass = 30;
const otherSelections = ['vmid', 'pool', 'tags', 'all'] as const;

/** Returns the job as the caller saves it. Throws if it is incomplete or not permitted. */
function edited(
  store: ConfigStore,
  caller: Caller,
  kind: JobKind,
  before: Section,
  settings: Settings,
): Section {
  const other = otherSelections.find((key) => settings[key]);
  if (settings.class && other)
    throw new ParameterError({
      [other]: msg`[backup.selectionConflict] a job cannot combine this option with '${'class'}'. Create a job for each selection`,
    });
  const isNewClass = settings.class !== undefined && settings.class !== sectionValue(before, 'class');
  const replaced = isNewClass ? [...otherSelections, 'exclude'] : other ? ['class'] : [];
  const job = withSettings(withValues(before, without(replaced)), settings);
  authorizeNewOwner(caller, kind, job);
  assertJobComplete(job);
  if (kind === powerKind) actionOf(job);
  if (isNewClass) assertRoomInClass(store, settings.class ?? '');
  const vmids = [...vmidsIn(settings.vmid)];
  for (const vmid of vmids) requireGuestOwner(store, vmid);
  return withValues(job, {
    owner: [caller.user],
    ...(sectionValue(job, 'vmid') === undefined ? { uids: undefined } : {}),
    ...(vmids.length > 0 ? { uids: [vmids.map((vmid) => identityEntry(store, vmid)).join(',')] } : {}),
  });
}

const without = (keys: readonly string[]) => Object.fromEntries(keys.map((key) => [key, undefined]));

function assertRoomInClass(store: ConfigStore, pool: string): void {
  requireClass({ store }, pool);
  if (jobs(store).filter((job) => sectionValue(job, 'class') === pool).length >= maxJobsPerClass)
    throw new ParameterError({
      class: msg`[power.tooManyJobs] class '${pool}' already has ${maxJobsPerClass} jobs. Remove one first`,
    });
}

export async function createOwnedJob(
  store: ConfigStore,
  caller: Caller,
  kind: JobKind,
  { id, ...settings }: Settings & { id: string },
): Promise<void> {
  const job = edited(store, caller, kind, { type: kind.type, id, lines: [] }, settings);
  const members = readMembers(store);
  if (members && !everyNodeHas(members, kind.feature))
    throw new RyokanError(
      'state',
      msg`[power.tooEarly] jobs of this type are available only after all nodes have been upgraded`,
    );
  await createJob(store, job, caller.user);
  // The starting point for detecting missed runs.
  await claimRun(store, job, Date.now());
}

export async function updateOwnedJob(
  store: ConfigStore,
  caller: Caller,
  kind: JobKind,
  { id, digest, delete: removed = '', ...settings }: Update,
): Promise<void> {
  const unknown = splitList(removed).find((key) => !Object.hasOwn(kind.create.params.properties, key));
  if (unknown !== undefined)
    throw new ParameterError({ delete: msg`[power.unknownOption] the job has no option '${unknown}'` });
  const { type } = kind;
  const timing = () => {
    const job = requireJob(store, type, id);
    return `${sectionValue(job, 'schedule')} ${sectionValue(job, 'enabled') !== '0'}`;
  };
  const timingBefore = timing();
  const edit = (job: Section) => {
    authorizeJob(caller, kind, job);
    if (digest !== undefined && digest !== jobDigest(job)) throw digestMismatch();
    return edited(store, caller, kind, withValues(job, without(splitList(removed))), settings);
  };
  await changeJob(store, type, id, edit, caller.user);
  // Times that have passed under another schedule, or while the job was disabled, are not missed runs.
  if (timing() !== timingBefore) await claimRun(store, requireJob(store, type, id), Date.now());
}
