/** Runs a backup job, backing up the selected guests of this node one after another. */

import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { backupRun } from '@ryokan/api/methods/backup/backup.ts';
import { type AnyText, msg, withTexts } from '@ryokan/api/text.ts';
import { readUserConfig } from '../../access/access-documents.ts';
import { poolOf } from '../../access/pools.ts';
import { clusterClient } from '../../cluster/rpc/cluster-client.ts';
import { sectionValue } from '../../config-store/documents/section-document.ts';
import { type GuestType, guestOwner, salvageGuest, usedVmids } from '../../guests/core/guest-store.ts';
import { guestDrivers } from '../../guests/drivers.ts';
import { whileMounted } from '../../storage/activation/mount-point.ts';
import { collectBeforeBackup, collectStorageGarbage } from '../../storage/datastore/free-space.ts';
import { jobs } from '../../tasks/jobs.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { coveredDisks } from '../check/covered-disks.ts';
import { assertTestsPassed, testBackups, testNewest } from '../check/run-tests.ts';
import { type BackupState, backupState, resultOn, updateBackupState } from '../core/guest-state.ts';
import {
  conflictIn,
  firstSelftestVmid,
  isEmptySelection,
  selectionOf,
  vmidsIn,
} from '../core/job-selection.ts';
import { type RunOptions, readNodeDefaults } from '../core/node-defaults.ts';
import { type BackupSettings, defaultOptions, usesStorage } from '../core/options.ts';
import { planRun } from '../core/run-plan.ts';
import type { BackupServices } from '../core/services.ts';
import { assertBackupsCopyable, copyBackups } from '../keep/copy-backups.ts';
import { storeNodeCopy } from '../keep/node-config/node-copy.ts';
import { backupGuest } from './backup-guest.ts';
import type { Hook } from './hook.ts';
import { withJobHooks } from './job-hooks.ts';
import { type DueBackups, defaultStorage, dueBackups, recordFailedRun } from './job-runs/unfinished-runs.ts';
import { dequeueGuests, isMigratedOrMigrating } from './queue.ts';
import { type GuestResult, type RunOutcome, reportRun } from './report.ts';
import { sameDiskChange } from './same-disk.ts';

export interface BackupGuest {
  readonly type: GuestType;
  readonly vmid: number;
}

type BackupRunRequest = Omit<RunOptions, 'fallbackRetention'>;

/** Returns the selected guests on this node. Throws if the request has no selection at all. */
export function guestsToBackUp(services: BackupServices, options: BackupRunRequest): BackupGuest[] {
  return selectedGuests(services, options, services.settings.node);
}

/** Returns the selected guests on `node`, or in the whole cluster if it is undefined. */
export function selectedGuests(
  { store }: BackupServices,
  options: BackupRunRequest,
  node?: string,
): BackupGuest[] {
  const { vmid, pool, tags, all, exclude } = options;
  if (isEmptySelection(options)) {
    throw new RyokanError(
      'parameter',
      msg('backup.noGuests')`No guests are selected. Specify their IDs, a pool, tags, or all`,
    );
  }
  const isSelected = selectionOf({ vmid, pool, tags, all, exclude });
  const config = readUserConfig(store);
  const guests: BackupGuest[] = [];
  for (const id of [...usedVmids(store)].sort((a, b) => a - b)) {
    const owner = guestOwner(store, id);
    if (!owner || (node !== undefined && owner.node !== node)) continue;
    const guestTags =
      tags || id >= firstSelftestVmid
        ? salvageGuest(store, owner.type, owner.node, id).file.properties.tags
        : undefined;
    if (isSelected({ vmid: id, node: owner.node, pool: poolOf(config, id), tags: guestTags }))
      guests.push({ type: owner.type, vmid: id });
  }
  return guests;
}

/**
 * Returns the selected VMIDs that do not exist on any node. The run fails for them so that the administrator
 * notices.
 */
function missingGuests({ store }: BackupServices, { vmid, pool }: BackupRunRequest): number[] {
  return pool === undefined ? [...vmidsIn(vmid)].filter((id) => !guestOwner(store, id)) : [];
}

/**
 * Returns true if no node has a selected guest that `user` may back up. A node without selected guests is normal in
 * a cluster, unless the job is restricted to that node.
 */
export function selectsNoGuest(
  services: BackupServices,
  options: BackupRunRequest,
  user = 'root@pam',
): boolean {
  const selected = selectedGuests(services, options, nodeOfJob(services, options));
  return !selected.some((guest) => mayBackUp(services, user, guest));
}

/** Returns the node that the request's job is restricted to, if any. */
function nodeOfJob({ store }: BackupServices, options: BackupRunRequest): string | undefined {
  const job = jobs(store).find(({ id }) => id === options['job-id']);
  return job && sectionValue(job, 'node');
}

const mayBackUp = ({ access }: BackupServices, user: string, { vmid }: BackupGuest): boolean =>
  user === 'root@pam' || access.privileges(user, `/vms/${vmid}`).has('VM.Backup');

const permittedGuests = (services: BackupServices, options: BackupRunRequest, user: string): BackupGuest[] =>
  guestsToBackUp(services, options).filter((guest) => mayBackUp(services, user, guest));

/** Reports the guests that are selected by ID but are on other nodes. No node runs a restricted job for them. */
function reportGuestsElsewhere(services: BackupServices, options: BackupRunRequest, task: TaskContext): void {
  if (!options.vmid || options.pool !== undefined) return;
  const isRestricted = nodeOfJob(services, options) === services.settings.node;
  for (const { vmid } of selectedGuests(services, options)) {
    const node = guestOwner(services.store, vmid)?.node;
    if (node === undefined || node === services.settings.node) continue;
    if (isRestricted)
      task.warn(
        msg(
          'backup.guestOutsideJob',
        )`guest ${vmid} is skipped, because it is on node '${node}' and the job is restricted to this node. Remove the restriction`,
      );
    else task.log(msg('backup.guestElsewhere')`INFO: skipping guest ${vmid}, which is on node '${node}'`);
  }
}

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
    if (options['job-id'] !== undefined)
      due = dueBackups(options, permittedGuests(services, options, task.user));
    await performRun(services, options, outcome, { ...task, warn });
  } catch (error) {
    outcome.problem = textOf(error);
    // The backup of a guest that was handed to another node is recorded there.
    const isOpen = (vmid: number) =>
      !outcome.results.some((result) => result.vmid === vmid && (result.node ?? result.volid));
    if (due) await recordFailedRun(services, { ...due, vmids: due.vmids.filter(isOpen) }, textOf(error));
    throw error;
  } finally {
    await reportRun(services, options, outcome, task.upid).catch((error: unknown) =>
      task.warn(msg('backup.notNotified')`the notification could not be sent: ${textOf(error)}`),
    );
  }
}

async function performRun(
  services: BackupServices,
  request: BackupRunRequest,
  outcome: RunOutcome,
  task: TaskContext,
): Promise<void> {
  const defaults = readNodeDefaults();
  for (const problem of defaults.problems) task.warn(problem);
  const plan = planRun(request, defaults.options);
  const { options } = plan;
  // A hook script may define the storage in `job-init`.
  if (options.script === undefined) plan.settings(services.storage);
  const guests = permittedGuests(services, options, task.user);
  reportGuestsElsewhere(services, options, task);
  const conflict = conflictIn(options);
  if (conflict)
    task.warn(
      msg(
        'backup.selectionIgnored',
      )`only the guests of '${conflict.used}' are selected, because it cannot be combined with '${conflict.ignored}'. Back up the others separately`,
    );
  // A guest that was migrated while queued is backed up here, even if the job is restricted to another node.
  if (guests.length === 0 && selectsNoGuest(services, options, task.user))
    task.warn(
      msg('backup.emptySelection')`the selection matches no guest. Check the IDs, pool, tags and node`,
    );
  if (options['test-only']) {
    if (options['copy-to'])
      task.warn(
        msg(
          'backup.testOnlyCopiesNothing',
        )`nothing is copied to '${options['copy-to']}', because a 'test-only' run creates no backups. Remove one of the two options`,
      );
    const missing = missingGuests(services, options).map((vmid) => ({
      vmid,
      duration: 0,
      problem: msg('guest.missing')`guest ${vmid} does not exist`,
    }));
    for (const { problem } of missing) task.warn(problem);
    const { storage } = plan.settings(services.storage);
    const tested = await testNewest(services, options['boot-test'], storage, guests, task);
    outcome.results = [...missing, ...tested];
    return assertTestsPassed(outcome.results);
  }
  let failures: readonly GuestFailure[] = [];
  let copyProblem: AnyText | undefined;
  const testAndCopy = async ({ storage }: BackupSettings) => {
    const which = options['boot-test'] ?? 'off';
    if (which !== 'off') outcome.results = await testBackups(services, which, outcome.results, task);
    copyProblem = await copyTo(services, options, storage, outcome.results, task);
    // A failed guest or hook takes precedence as the error of the task, which must not hide this one.
    if (copyProblem !== undefined) outcome.warnings.push(copyProblem);
  };
  const done = await withNodeBackupLock(services, options.lockwait ?? defaultOptions.lockwait, task, () =>
    withJobHooks(services, plan, task, async (settings, hook) => {
      const backUp = () => backUpGuests(services, { request, guests, settings, hook }, outcome.results, task);
      // A script may unmount the storage in any phase.
      const holdsMount = usesStorage(settings) && settings.script === undefined;
      failures = await (holdsMount
        ? whileMounted(services.storage.config(settings.storage), backUp)
        : backUp());
      // `job-end` may unmount the storage. It must run after the last use, and before the next run starts.
      if (settings.script !== undefined) await testAndCopy(settings);
      return settings;
    }),
  );
  if (done.script === undefined) await testAndCopy(done);
  const [failure] = failures;
  if (failure) {
    const names = failures.map(({ guest }) => guest).join(', ');
    throw new RyokanError(
      'failed',
      failures.length === 1
        ? msg('backup.oneFailed')`job errors: ${failure.guest} could not be backed up: ${failure.reason}`
        : msg('backup.someFailed')`job errors: ${names} could not be backed up; the log says why`,
    );
  }
  if (copyProblem !== undefined)
    throw new RyokanError('failed', msg('backup.notCopied')`the backups were not copied: ${copyProblem}`);
  if (guests.length === 0) task.log(msg('backup.noGuestsHere')`INFO: no guests of this node are selected`);
  task.log(msg('backup.jobDone')`INFO: Backup job finished successfully`);
}

interface GuestFailure {
  readonly guest: string;
  readonly reason: AnyText;
}

interface PreparedRun {
  /** The options without this node's defaults, which do not apply on other nodes. */
  readonly request: BackupRunRequest;
  readonly guests: readonly BackupGuest[];
  readonly settings: BackupSettings;
  readonly hook: Hook;
}

/** Backs up the guests and adds their `results`. A failed guest does not stop the run. */
async function backUpGuests(
  services: BackupServices,
  { request, guests, settings, hook }: PreparedRun,
  results: GuestResult[],
  task: TaskContext,
): Promise<GuestFailure[]> {
  const failures: GuestFailure[] = [];
  const fail = (guest: string, reason: AnyText) => {
    failures.push({ guest, reason });
    task.log(msg('backup.guestFailed')`ERROR: Backup of ${guest} failed - ${reason}`);
  };
  for (const id of missingGuests(services, request)) {
    const problem = msg('guest.missing')`guest ${id} does not exist`;
    results.push({ vmid: id, problem, duration: 0 });
    fail(`guest ${id}`, problem);
  }
  if (usesStorage(settings)) await collectBeforeBackup(services.storage, settings.storage, task);
  const waiting = [...guests];
  const triedAgain = new Set<BackupGuest>();
  for await (const guest of dequeueGuests(services, waiting, settings.lockWait * 60_000, task)) {
    const label = `${guestDrivers[guest.type].label} ${guest.vmid}`;
    const part = withScaledProgress(task, guests.length - waiting.length - 1, guests.length);
    const begin = performance.now();
    const { vmid } = guest;
    const duration = () => (performance.now() - begin) / 1000;
    try {
      const node = guestOwner(services.store, vmid)?.node;
      // Another node cannot write to this node's pipe, so `backupGuest` then fails.
      if (node !== undefined && node !== services.settings.node && settings.pipe === undefined) {
        await startBackupOnNode(services, node, vmid, request, task);
        results.push({ vmid, duration: duration(), node });
        continue;
      }
      const created = await backupGuest(services, guest, settings, hook, part);
      results.push({ vmid, duration: duration(), ...created });
      // Commit the finished backup, so that a later failure does not roll it back.
      task.keep();
      await recordBackup(services, vmid, settings.storage, created, task);
    } catch (error) {
      await task.rollBack();
      if (!task.signal.aborted && isMigratedOrMigrating(services, vmid) && !triedAgain.has(guest)) {
        // A migration started just before the backup, so queue the guest again.
        triedAgain.add(guest);
        waiting.push(guest);
        continue;
      }
      results.push({ vmid, duration: duration(), problem: textOf(error) });
      if (task.signal.aborted) throw error;
      if (usesStorage(settings)) {
        const backup = { time: now(), ...withTexts({ problem: textOf(error) }) };
        const change = resultOn(
          backupState(services.store, vmid),
          settings.storage,
          backup,
          defaultStorage(),
        );
        await note(services, vmid, { backup, ...change }, task);
      }
      fail(label, textOf(error));
      // Otherwise the chunks of a guest that did not fit would fail all the guests after it.
      if (usesStorage(settings) && error instanceof RyokanError && error.code === 'no-space')
        await collectBeforeBackup(services.storage, settings.storage, task);
    }
  }
  if (usesStorage(settings)) {
    await storeNodeCopy(services, settings.storage, task);
    await collectStorageGarbage(services.storage, settings.storage, task);
  }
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
    msg(
      'backup.guestMoved',
    )`guest ${vmid} was migrated before its turn: node '${node}' backs it up (${upid})`,
  );
}

/**
 * Copies the new backups to a second storage. Returns an error message instead of throwing, because the
 * backups themselves succeeded.
 */
async function copyTo(
  services: BackupServices,
  { 'copy-to': to }: BackupRunRequest,
  from: string,
  results: readonly GuestResult[],
  task: TaskContext,
): Promise<AnyText | undefined> {
  const vmids = new Set(results.filter(({ volid }) => volid !== undefined).map(({ vmid }) => vmid));
  if (to === undefined || vmids.size === 0) return undefined;
  let problem: AnyText | undefined;
  try {
    await assertBackupsCopyable(services, { from, to });
    await copyBackups(services, { from, to, vmids }, task);
  } catch (error) {
    task.signal.throwIfAborted();
    problem = textOf(error);
  }
  const failure = problem === undefined ? undefined : { time: now(), problem: String(problem) };
  for (const vmid of vmids) {
    const change = resultOn(backupState(services.store, vmid), to, failure);
    const location = failure ? {} : await sameDiskChange(services, vmid, to);
    await note(services, vmid, { ...change, ...location }, task);
  }
  return problem;
}

const now = (): number => Math.floor(Date.now() / 1000);

async function recordBackup(
  services: BackupServices,
  vmid: number,
  storage: string,
  { volid: volume, excluded = [] }: Pick<GuestResult, 'volid' | 'excluded'>,
  task: TaskContext,
): Promise<void> {
  if (volume === undefined) return;
  const owner = guestOwner(services.store, vmid);
  const disks = owner && coveredDisks(services.store, owner.type, owner.node, vmid);
  const { sameDiskOn } = await sameDiskChange(services, vmid, storage);
  await note(
    services,
    vmid,
    {
      backup: { time: now(), volume },
      ...resultOn(backupState(services.store, vmid), storage, undefined, defaultStorage()),
      sameDisk: sameDiskOn[storage] === true,
      sameDiskOn,
      excluded: excluded.length > 0 ? { volume, keys: excluded } : undefined,
      included: disks && { volume, keys: disks.filter(({ included }) => included).map(({ key }) => key) },
    },
    task,
  );
}

/**
 * Stores the backup state and only warns on failure. The backup is valid even if a cluster without quorum
 * cannot record it.
 */
async function note(
  { store }: BackupServices,
  vmid: number,
  state: BackupState,
  task: Pick<TaskContext, 'warn'>,
): Promise<void> {
  await updateBackupState(store, vmid, state).catch((error: unknown) =>
    task.warn(
      msg(
        'backup.stateNotStored',
      )`the state of the backups of guest ${vmid} could not be stored: ${textOf(error)}`,
    ),
  );
}

/** Allows only one run at a time per node, because concurrent runs would just compete for disk I/O. */
function withNodeBackupLock<T>(
  { locks }: BackupServices,
  minutes: number,
  task: TaskContext,
  work: () => Promise<T>,
): Promise<T> {
  const holder = locks.holder('vzdump');
  if (holder !== undefined)
    task.log(msg('backup.waitsForOther')`INFO: waiting for another backup of this node to end (${holder})`);
  return locks.with('vzdump', work, { timeout: minutes * 60_000, signal: task.signal });
}

/** Wraps a task so that the progress of one guest is scaled to that guest's share of the whole run. */
function withScaledProgress(task: TaskContext, index: number, count: number): TaskContext {
  return {
    ...task,
    progress: (fraction, note) => task.progress((index + fraction) / count, note),
  };
}
