/** Starts the backup jobs of `jobs.cfg` when they are due. */

import { textOf } from '@ryokan/api/errors.ts';
import type { ParamsOf } from '@ryokan/api/method.ts';
import { backupRun } from '@ryokan/api/methods/backup/backup.ts';
import {
  type BackupOptions,
  backupOptions,
  withoutStorageOptions,
} from '@ryokan/api/schema/backup-options.ts';
import { withTexts } from '@ryokan/api/text.ts';
import { requireValid } from '@ryokan/api/validate.ts';
import { readMembers } from '../../cluster/members-document.ts';
import { type Section, sectionValue, sectionValues } from '../../config-store/documents/section-document.ts';
import { guestNodeAt } from '../../guests/core/claims/history.ts';
import { guestOwner } from '../../guests/core/guest-store.ts';
import { isOn } from '../../storage/core/config/storage-config.ts';
import {
  completeRecords,
  countByNode,
  missedRunTime,
  type NodeRecord,
  recordRun,
  resultOfTask,
} from '../../tasks/jobs/history.ts';
import type { JobType } from '../../tasks/jobs/job-scheduler.ts';
import { jobs } from '../../tasks/jobs/jobs.ts';
import { workerEnded } from '../../tasks/run-task.ts';
import { jobUser } from '../../tasks/tasks.ts';
import { jobSectionType } from '../core/job-selection.ts';
import { planRun } from '../core/run-plan.ts';
import type { BackupServices } from '../core/services.ts';
import { guestsOfJob } from './job-runs/participants.ts';
import {
  type DueBackups,
  dueBackups,
  recordFailedRun,
  reportInterruptedRuns,
  waitForRun,
} from './job-runs/unfinished-runs.ts';
import { recipientsOf, reportMissed, reportRun } from './report.ts';
import {
  assertHasSelection,
  guestsToBackUp,
  type SelectedGuest,
  selectedGuests,
  selectsNoGuest,
} from './selection.ts';

const nodeOf = ({ settings }: BackupServices, job: Section): string =>
  sectionValue(job, 'node') ?? settings.node;

const isKnownNode = ({ store, settings }: BackupServices, node: string): boolean =>
  node === settings.node || Object.hasOwn(readMembers(store)?.nodes ?? {}, node);

const isForOtherNode = (services: BackupServices, job: Section): boolean =>
  nodeOf(services, job) !== services.settings.node && isKnownNode(services, nodeOf(services, job));

/** Returns the scheduler job type for backups. Each node runs the job for its own guests. */
export function backupJobType(services: BackupServices): JobType {
  const { store, settings } = services;
  const missedTime = (job: Section, dueMs: number) =>
    missedRunTime(store, job, settings.node, Math.floor(dueMs / 1000));
  return {
    type: jobSectionType,
    node: settings.node,
    repeatsMissed: true,
    start: (job, timeMs = Date.now(), missedAt = undefined) =>
      performJob(services, job, {
        time: missedAt === undefined ? Math.floor(timeMs / 1000) : missedTime(job, missedAt),
      }),
    recover: () =>
      Promise.all([reportInterruptedRuns(services), completeRecords(services, jobs(store, jobSectionType))]),
    failed: (job, error) => reportJobFailure(services, job, error),
    async missed(job, due) {
      if (isForOtherNode(services, job)) return;
      // No other node runs a job that is restricted to this one, wherever its guests are now.
      if (sectionValue(job, 'node') !== settings.node && !(await hadGuestsAt(services, job, due))) return;
      const guests = countByNode(guestsOfJob(services, job));
      await recordRun(services, job, { time: missedTime(job, due), guests, status: 'missed' });
      await reportMissed(services, job, due);
    },
    async repeated(job, due) {
      if (isForOtherNode(services, job)) return;
      const moved = await guestsMovedSince(services, job, due);
      if (moved.length > 0) await reportMissed(services, job, due, moved);
    },
  };
}

export async function reportJobFailure(
  services: BackupServices,
  job: Section,
  error: unknown,
): Promise<void> {
  if (isForOtherNode(services, job)) return;
  const outcome = { results: [], warnings: [], problem: textOf(error) };
  await reportRun(services, { ...recipientsOf(job), 'job-id': job.id }, outcome);
}

type RecordResult = (result: Omit<NodeRecord, 'time' | 'guests'>) => Promise<void>;

export interface JobRun {
  /** Identifies the run, in seconds since the epoch. */
  readonly time: number;
  /** The job's guests on all nodes. */
  readonly selected?: readonly SelectedGuest[];
  /** The user who has started the run outside the schedule. */
  readonly startedBy?: string | undefined;
  readonly onStart?: (upid: string) => void;
}

/** Performs and records this node's part of a run. */
export async function performJob(
  services: BackupServices,
  job: Section,
  { time, selected = guestsOfJob(services, job), startedBy, onStart }: JobRun,
): Promise<void> {
  const guests = countByNode(selected);
  let task: { readonly upid?: string } = {};
  const record: RecordResult = async (result) => {
    await recordRun(services, job, { time, guests, ...task, ...result });
    if (result.upid === undefined) return;
    task = { upid: result.upid };
    onStart?.(result.upid);
  };
  if (isForOtherNode(services, job)) return record({ status: 'skipped' });
  let due: DueBackups | undefined;
  try {
    const node = nodeOf(services, job);
    if (!isKnownNode(services, node))
      throw new Error(`the job is restricted to node '${node}', which does not exist`);
    due = dueBackupsOf(
      job,
      selected.filter((guest) => guest.node === node),
    );
    await runJob(services, job, { selected, due, startedBy }, record);
  } catch (error) {
    if (due) await recordFailedRun(services, due, textOf(error));
    await record({ status: 'failed', ...withTexts({ problem: textOf(error) }) });
    throw error;
  }
}

/** Includes the guests that were taken over by another node after `timeMs`, too late for that node's run. */
async function hadGuestsAt(services: BackupServices, job: Section, timeMs: number): Promise<boolean> {
  if (guestsToBackUp(services, optionsOf(job)).length > 0) return true;
  return (await guestsMovedSince(services, job, timeMs)).length > 0;
}

/** Returns the VMIDs of the selected guests that were on this node at `timeMs` and are on another one now. */
async function guestsMovedSince(services: BackupServices, job: Section, timeMs: number): Promise<number[]> {
  const { store, settings } = services;
  const moved: number[] = [];
  for (const { vmid } of selectedGuests(services, optionsOf(job))) {
    if (guestOwner(store, vmid)?.node === settings.node) continue;
    if ((await guestNodeAt(store, vmid, timeMs)) === settings.node) moved.push(vmid);
  }
  return moved;
}

/** Reads the job without validating it, because an invalid option may be why the run fails. */
function dueBackupsOf(job: Section, guests: readonly SelectedGuest[]): DueBackups {
  const destination = destinationIn(job);
  return dueBackups({ ...destination, 'test-only': isOn(sectionValue(job, 'test-only')) }, guests);
}

function destinationIn(job: Section): Pick<BackupOptions, 'storage' | 'dumpdir'> {
  const [storage, dumpdir] = [sectionValue(job, 'storage'), sectionValue(job, 'dumpdir')];
  return { ...(storage === undefined ? {} : { storage }), ...(dumpdir === undefined ? {} : { dumpdir }) };
}

/** Throws only for the failures that the run cannot report itself. */
async function runJob(
  services: BackupServices,
  job: Section,
  {
    selected,
    due,
    startedBy,
  }: Pick<JobRun, 'startedBy'> & { readonly selected: readonly SelectedGuest[]; readonly due: DueBackups },
  record: RecordResult,
): Promise<void> {
  const { settings, tasks } = services;
  const params = { ...optionsOf(job), node: settings.node, 'job-id': job.id };
  assertHasSelection(params);
  // A job that selects no guest on any node still runs, so that it ends with a warning.
  if (!selected.some(({ node }) => node === settings.node) && !selectsNoGuest(services, params, selected))
    return record({ status: 'skipped' });
  const upid = await tasks.start(backupRun, params, jobUser(startedBy));
  const [task] = await Promise.all([
    waitForRun(services, { upid, options: { ...recipientsOf(job), 'job-id': job.id }, due }),
    record({ status: 'running', upid }),
  ]);
  // A run sends its own notification, unless its worker dies.
  if (task.status === String(workerEnded)) throw new Error(task.status);
  await record(resultOfTask(task));
}

/** Converts a job's options to the parameters of a backup call. */
export function optionsOf(job: Section): ParamsOf<typeof backupRun> {
  const given: Record<string, string | string[]> = { node: 'local' };
  for (const key of Object.keys(backupOptions)) {
    const values = sectionValues(job, key);
    if (values.length > 0) given[key] = key === 'exclude-path' ? values : (values[0] ?? '');
  }
  return requireValid(backupRun.params, given.storage === undefined ? adaptToDestination(given, job) : given);
}

/** A call accepts notes and protection only with `storage`, but a job keeps them when it loses its storage. */
function adaptToDestination(given: Record<string, string | string[]>, job: Section): typeof given {
  if (given['notes-template'] === undefined && given.protected === undefined) return given;
  const { storage } = planRun(destinationIn(job));
  return storage === undefined ? withoutStorageOptions(given) : { ...given, storage };
}
