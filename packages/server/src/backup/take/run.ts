/** Runs a backup job, backing up the selected guests of this node one after another. */

import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { backupRun } from '@ryokan/api/methods/backup/backup.ts';
import { isDeduplicated } from '@ryokan/api/schema/volume-id.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { clusterClient } from '../../cluster/rpc/cluster-client.ts';
import { guestOwner } from '../../guests/core/guest-store.ts';
import { guestDrivers } from '../../guests/drivers.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { assertTestsPassed, testBackups, testNewest } from '../check/run-tests.ts';
import { withGuestJob } from '../core/guest-job.ts';
import type { GuestResult } from '../core/guest-result.ts';
import type { BackupGuest } from '../core/job-selection.ts';
import { failureLines, failureReason } from '../core/monitored-lines.ts';
import { readNodeDefaults } from '../core/node-defaults.ts';
import { defaultOptions } from '../core/options.ts';
import { planRun, type RunPlan } from '../core/run-plan.ts';
import type { BackupServices } from '../core/services.ts';
import { assertBackupsCopyable, copyBackups } from '../keep/copy-backups.ts';
import { backupGuest } from './backup-guest.ts';
import { withAvailableStorage } from './default-job-storage.ts';
import { type OpenRun, withJobHooks } from './job-hooks.ts';
import { type DueBackups, dueBackups, recordFailedRun } from './job-runs/unfinished-runs.ts';
import { withNodeBackupLock } from './node-lock.ts';
import { dequeueGuests, isMigratedOrMigrating, trackGuests } from './queue.ts';
import { recordCopy } from './records.ts';
import { type RunOutcome, reportRun } from './report.ts';
import {
  type BackupRunRequest,
  missingGuests,
  permittedGuests,
  reportSelection,
  type SelectedGuest,
  selectedGuests,
} from './selection.ts';

/** Performs a run and sends one notification about it, however it ends. */
export async function runBackup(
  services: BackupServices,
  options: BackupRunRequest,
  task: TaskContext,
): Promise<void> {
  const outcome: RunOutcome = { results: [], warnings: [] };
  const warn = (line: AnyText) => {
    outcome.warnings.push(line);
    task.warn(line);
  };
  let due: DueBackups | undefined;
  try {
    // Neither the node's defaults nor the options of a guest's job can change the selection.
    const selected = selectedGuests(services, options);
    const permitted = permittedGuests(services, selected, task.user);
    task.concerns?.(permitted.map(({ vmid }) => vmid));
    if (options['job-id'] !== undefined) due = dueBackups(options, permitted);
    await performRun(services, options, selected, outcome, { ...task, warn });
  } catch (error) {
    const problem = failureReason(error, task.signal);
    outcome.problem = problem;
    if (task.signal.aborted) task.log(msg`[backup.jobCancelled] ERROR: Backup job was cancelled`);
    // The backup of a guest that was handed to another node is recorded there.
    const isOpen = (vmid: number) =>
      !outcome.results.some((result) => result.vmid === vmid && (result.node ?? result.volid));
    if (due) await recordFailedRun(services, { ...due, vmids: due.vmids.filter(isOpen) }, problem);
    throw error;
  } finally {
    await reportRun(services, options, outcome, task.upid).catch((error: unknown) =>
      task.warn(msg`[backup.notNotified] the notification could not be sent: ${textOf(error)}`),
    );
  }
}

async function performRun(
  services: BackupServices,
  request: BackupRunRequest,
  selected: readonly SelectedGuest[],
  outcome: RunOutcome,
  task: TaskContext,
): Promise<void> {
  const defaults = readNodeDefaults();
  for (const problem of defaults.problems) task.warn(problem);
  const available = await withAvailableStorage(services, request, task);
  const plan = planRun(withGuestJob(services, available, task.user), defaults.options);
  const { options } = plan;
  const guests = permittedGuests(services, selected, task.user);
  reportSelection(services, options, selected, task);
  if (options['test-only']) return performTests(services, plan, guests, outcome, task);
  const findGuest = trackGuests(services, guests);
  let failures: readonly GuestFailure[] = [];
  let copyProblem: AnyText | undefined;
  await withNodeBackupLock(services.locks, { waitMinutes: options.lockwait }, task, (releaseLock) =>
    withJobHooks(services, plan, task, async (run) => {
      failures = await backUpGuests(services, { ...run, request, guests, findGuest }, outcome.results, task);
      // Tests and copies can take days and need no lock. But `job-end` may unmount the storage of the next run.
      if (run.settings.script === undefined) releaseLock();
      const which = options['boot-test'] ?? 'off';
      if (which !== 'off') outcome.results = await testBackups(services, which, outcome.results, task);
      copyProblem = await copyTo(services, options, run.destination.name, outcome.results, task);
      // A failed guest or hook takes precedence as the error of the task, which must not hide this one.
      if (copyProblem !== undefined) outcome.warnings.push(copyProblem);
    }),
  );
  const [failure] = failures;
  if (failure) {
    const names = failures.map(({ guest }) => guest).join(', ');
    throw new RyokanError(
      'failed',
      failures.length === 1
        ? msg`[backup.oneFailed] job errors: ${failure.guest} could not be backed up: ${failure.reason}`
        : msg`[backup.someFailed] job errors: ${names} could not be backed up; the log says why`,
    );
  }
  if (copyProblem !== undefined)
    throw new RyokanError('failed', msg`[backup.notCopied] the backups were not copied: ${copyProblem}`);
  if (guests.length === 0) task.log(msg`[backup.noGuestsHere] INFO: no guests of this node are selected`);
  task.log(msg`[backup.jobDone] INFO: Backup job finished successfully`);
}

/** Tests the newest backups instead of taking new ones. */
async function performTests(
  services: BackupServices,
  plan: RunPlan,
  guests: readonly BackupGuest[],
  outcome: RunOutcome,
  task: TaskContext,
): Promise<void> {
  const { options, storage = defaultOptions.storage } = plan;
  if (options['copy-to'])
    task.warn(
      msg`[backup.testOnlyCopiesNothing] nothing is copied to '${options['copy-to']}', because a 'test-only' run creates no backups. Remove one of the two options`,
    );
  const missing = missingGuests(services, options).map((vmid) => ({
    vmid,
    duration: 0,
    problem: msg`[guest.missing] guest ${vmid} does not exist`,
  }));
  for (const { problem } of missing) task.warn(problem);
  // Throws if an option is invalid.
  plan.settings(services.storage);
  const tested = await testNewest(services, options['boot-test'], storage, guests, task);
  outcome.results = [...missing, ...tested];
  assertTestsPassed(outcome.results);
}

interface GuestFailure {
  readonly guest: string;
  readonly reason: AnyText;
}

interface PreparedRun extends OpenRun {
  /** The options without this node's defaults, which do not apply on other nodes. */
  readonly request: BackupRunRequest;
  readonly guests: readonly BackupGuest[];
  readonly findGuest: ReturnType<typeof trackGuests>;
}

/** Backs up the guests and adds their `results`. A failed guest does not stop the run. */
async function backUpGuests(
  services: BackupServices,
  run: PreparedRun,
  results: GuestResult[],
  task: TaskContext,
): Promise<GuestFailure[]> {
  const { request, guests, findGuest, settings, destination } = run;
  const failures: GuestFailure[] = [];
  const logFailure = (vmid: number, reason: AnyText) => {
    for (const line of failureLines(vmid, reason)) task.log(line);
  };
  for (const id of missingGuests(services, request)) {
    if (guests.some(({ vmid }) => vmid === id)) continue;
    const problem = msg`[guest.missing] guest ${id} does not exist`;
    results.push({ vmid: id, problem, duration: 0 });
    failures.push({ guest: `guest ${id}`, reason: problem });
    logFailure(id, problem);
  }
  await destination.freeSpace?.(task, guests);
  const waiting = [...guests];
  const triedAgain = new Set<BackupGuest>();
  for await (const selected of dequeueGuests(services, waiting, settings.lockWait * 60_000, task)) {
    const guest = findGuest(selected);
    const label = `${guestDrivers[selected.type].label} ${(guest ?? selected).vmid}`;
    if (!guest) {
      task.warn(msg`[guest.removedBeforeBackup] ${label} was removed before its turn, and is not backed up`);
      continue;
    }
    const part = withScaledProgress(task, guests.length - waiting.length - 1, guests.length);
    const begin = performance.now();
    const { vmid } = guest;
    const duration = () => (performance.now() - begin) / 1000;
    try {
      const node = guestOwner(services.store, vmid)?.node;
      // Otherwise `backupGuest` fails for a guest on another node.
      if (node !== undefined && node !== services.settings.node && destination.isUsableOnOtherNodes) {
        await startBackupOnNode(services, node, vmid, request, task);
        results.push({ vmid, duration: duration(), node });
        continue;
      }
      const created = await backupGuest(services, guest, run, part);
      const result = { vmid, duration: duration(), ...created };
      results.push(result);
      // Commit the finished backup, so that a later failure does not roll it back.
      task.keep();
      task.recordResult?.('backup', vmid, 'succeeded');
      await destination.record?.(result, task);
    } catch (error) {
      await task.rollBack();
      const hasLeft = isMigratedOrMigrating(services, vmid) || findGuest(selected)?.vmid !== vmid;
      if (!task.signal.aborted && hasLeft && !triedAgain.has(selected)) {
        // A migration or removal started just before the backup, so queue the guest again.
        triedAgain.add(selected);
        waiting.push(selected);
        logFailure(
          vmid,
          msg`[backup.queuedAgain] the guest is being migrated or removed, so it is queued again`,
        );
        continue;
      }
      const result = { vmid, duration: duration(), problem: failureReason(error, task.signal) };
      results.push(result);
      logFailure(vmid, result.problem);
      task.recordResult?.('backup', vmid, 'failed');
      if (task.signal.aborted) throw error;
      await destination.record?.(result, task);
      failures.push({ guest: label, reason: result.problem });
      // Otherwise the chunks of a guest that did not fit would fail all the guests after it.
      if (error instanceof RyokanError && error.code === 'no-space') await destination.freeSpace?.(task);
    }
  }
  await destination.finish?.(task);
  return failures;
}

/**
 * Starts the backup of a guest that was migrated while it was queued. The other node runs and reports the job
 * on its own. This function does not wait for it, because two runs that wait for each other would deadlock.
 */
async function startBackupOnNode(
  services: BackupServices,
  node: string,
  vmid: number,
  { all: _all, pool: _pool, tags: _tags, exclude: _exclude, ...options }: BackupRunRequest,
  task: TaskContext,
): Promise<void> {
  // `stop` only applies to the node that received the request.
  const params = { ...options, node, vmid: String(vmid), stop: false };
  const client = clusterClient(services, { signal: task.signal, user: task.user });
  const upid = await client.send(node, backupRun, params);
  task.log(
    msg`[backup.guestMoved] guest ${vmid} was migrated before its turn: node '${node}' backs it up (${upid})`,
  );
}

/**
 * Copies the new backups to a second storage. Returns an error message instead of throwing, because the
 * backups themselves succeeded.
 */
async function copyTo(
  services: BackupServices,
  { 'copy-to': to, decrypt }: BackupRunRequest,
  from: string,
  results: readonly GuestResult[],
  task: TaskContext,
): Promise<AnyText | undefined> {
  const vmids = new Set(results.filter(({ volid }) => volid !== undefined).map(({ vmid }) => vmid));
  if (to === undefined || vmids.size === 0) return undefined;
  let problem: AnyText | undefined;
  try {
    await assertBackupsCopyable(services, { from, to });
    const areDeduplicated = results.every(({ volid }) => volid === undefined || isDeduplicated(volid));
    await copyBackups(services, { from, to, vmids, decrypt, areDeduplicated }, task);
  } catch (error) {
    task.signal.throwIfAborted();
    problem = textOf(error);
  }
  for (const vmid of vmids) await recordCopy(services, to, { vmid, problem }, task);
  return problem;
}

/** Wraps a task so that the progress of one guest is scaled to that guest's share of the whole run. */
function withScaledProgress(task: TaskContext, index: number, count: number): TaskContext {
  return {
    ...task,
    progress: (fraction, note) => task.progress((index + fraction) / count, note),
  };
}
