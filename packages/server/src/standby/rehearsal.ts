/** A rehearsal boots temporary copies of a job's recovery points together, and reports what a failover would achieve. */

import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import type { ParamsOf } from '@ryokan/api/method.ts';
import { standbyDefaults } from '@ryokan/api/methods/backup/standby.ts';
import type {
  Rehearsal,
  RehearsedGuest,
  standbyRehearse,
} from '@ryokan/api/methods/backup/standby-rehearsal.ts';
import { type AnyText, msg, withTexts } from '@ryokan/api/text.ts';
import { type GroupMember, type MemberResult, testGroup } from '../backup/check/group-test.ts';
import type { BackupServices } from '../backup/core/services.ts';
import { backupStrategies } from '../backup/strategies.ts';
import { sectionValue } from '../config-store/documents/section-document.ts';
import { listOf } from '../host/health-check.ts';
import type { DataPaths } from '../host/paths.ts';
import { type NodeRecord, recordRun } from '../tasks/jobs/history.ts';
import type { TaskContext } from '../tasks/task.ts';
import { requireFollowed } from './apply.ts';
import { assertHasPoint, pointsUntil } from './failover.ts';
import { requireStandbyJob, type StandbyJobConfig, standbyJobsOf } from './job.ts';
import { type FollowedGuest, guestsOfJob, nowSeconds } from './records.ts';
import { rehearsalJob, rehearsalLockName, storeReport } from './rehearsal-reports.ts';
import { selectGuests } from './selection.ts';
import { configTextIn, withTrustedView } from './trusted-view.ts';
import { assertBridgesExist } from './update.ts';

type Request = ParamsOf<typeof standbyRehearse>;

/** A message may quote the source, which could make it arbitrarily long. */
const maxProblemLength = 500;

export const rehearsalScreenshotPath = ({ root }: DataPaths, id: string, vmid: number): string =>
  join(root, 'boot-tests', `standby-${id}-${vmid}.png`);

/** Returns the guests that a failover would take over. Throws if there are none. */
export function guestsToRehearse(
  services: BackupServices,
  job: StandbyJobConfig,
  vmids: string | undefined,
  onDamage?: (error: unknown) => void,
): FollowedGuest[] {
  const guests = selectGuests(services.store, job, vmids, onDamage).filter((guest) =>
    // A locked original has nothing to rehearse until the other site has a backup of its own.
    guest.state === 'original' ? pointsUntil(services, guest).length > 0 : guest.state !== 'active',
  );
  if (guests.length > 0) return guests;
  throw new RyokanError(
    'state',
    msg`[rehearsal.noGuests] there is no standby to rehearse. Run 'ryokan standby update ${job.id}' first. Guests that have failed over are left out`,
  );
}

/** Rejects after storing the report if a guest has failed. */
export function rehearse(
  services: BackupServices,
  job: StandbyJobConfig,
  request: Request,
  task: TaskContext,
): Promise<void> {
  const recorded = async () => {
    const run = { time: nowSeconds(), upid: task.upid, guests: {} };
    const record = async (result: Pick<NodeRecord, 'status' | 'problem' | 'texts'>) => {
      if (standbyJobsOf(services.store).some(({ id }) => id === job.id))
        await recordRun(services, rehearsalJob(job.id), { ...run, ...result });
    };
    try {
      await rehearseWithLock(services, job, request, task);
    } catch (error) {
      await record({ status: 'failed', ...problemFields(textOf(error)) });
      throw error;
    }
    await record({ status: 'ok' });
  };
  return services.locks.with(rehearsalLockName(job.id), recorded, { signal: task.signal });
}

async function rehearseWithLock(
  services: BackupServices,
  job: StandbyJobConfig,
  request: Request,
  task: TaskContext,
): Promise<void> {
  const { store, settings } = services;
  const guests = guestsToRehearse(services, job, request.guests, (error) => task.warn(textOf(error)));
  const until = request.time === undefined ? {} : { until: request.time };
  const heading = { upid: task.upid, node: settings.node, time: nowSeconds(), ...until };
  const members: GroupMember[] = [];
  const unprepared: RehearsedGuest[] = [];
  for (const guest of guests) {
    try {
      members.push(await memberOf(services, job, guest, request));
    } catch (error) {
      task.signal.throwIfAborted();
      task.warn(msg`[backup.bootTestFailed] boot test of guest ${guest.vmid} failed: ${textOf(error)}`);
      unprepared.push({ ...nameOf(guest), state: 'failed', ...problemFields(textOf(error)) });
    }
  }
  let report: Rehearsal | undefined;
  const record = async (results: readonly MemberResult[]) => {
    const rows = results.flatMap((result) =>
      guests.filter(({ vmid }) => vmid === result.member.vmid).map((guest) => rowOf(guest, result)),
    );
    report = summarize(heading, [...rows, ...unprepared]);
    requireStandbyJob(store, job.id);
    await storeReport(store, job.id, report);
    logReport(report, task);
  };
  const options = {
    timeout:
      request.timeout ??
      (Number(sectionValue(job.section, 'rehearsal-timeout')) || standbyDefaults.rehearsalTimeoutSeconds),
    marker: request.marker ?? sectionValue(job.section, 'rehearsal-marker'),
    avoided: guestsOfJob(store, job, () => {}).map(({ vmid }) => vmid),
  };
  try {
    await testGroup(services, members, options, task, async (results) => {
      await record(results);
      if (request.hold) await hold(results, request.hold, task);
    });
  } catch (error) {
    if (!report && !task.signal.aborted)
      await record(members.map((member) => ({ member, state: 'failed', problem: textOf(error) })));
    throw error;
  }
  const failed = report?.guests.filter(({ state }) => state === 'failed').map(({ vmid }) => vmid) ?? [];
  if (failed.length === 0) return;
  throw new RyokanError(
    'failed',
    msg`[rehearsal.failed] these guests have failed the rehearsal: ${listOf(failed)}. The log says why`,
  );
}

/** Throws if something other than the boot would make a failover of the guest fail. */
async function memberOf(
  services: BackupServices,
  job: StandbyJobConfig,
  { key }: FollowedGuest,
  { storage, time }: Request,
): Promise<GroupMember> {
  const guest = requireFollowed(services, job, key);
  const { vmid, type } = guest;
  const points = pointsUntil(services, guest, time);
  assertHasPoint(guest, points);
  const volume = points[0]?.volid ?? '';
  const open: GroupMember['open'] = (work) => withTrustedView(services, job, guest, volume, work);
  const text = await withTrustedView(services, job, guest, volume, (backup) => configTextIn(backup, type));
  const properties = backupStrategies[type].restorer.parseConfig(text);
  assertBridgesExist(job, vmid, properties);
  const screenshot = rehearsalScreenshotPath(services.paths, job.id, vmid);
  return { vmid, volume, open, properties, storage, screenshot };
}

const nameOf = ({ vmid, type, name }: FollowedGuest) => ({
  vmid,
  type,
  ...(name === undefined ? {} : { name }),
});

const problemFields = (problem: AnyText | undefined) =>
  withTexts({
    problem: String(problem).length > maxProblemLength ? String(problem).slice(0, maxProblemLength) : problem,
  });

function rowOf(
  guest: FollowedGuest,
  { member, state, copy, upAfter, problem }: MemberResult,
): RehearsedGuest {
  const point = guest.points.find(({ volid }) => volid === member.volume);
  return {
    ...nameOf(guest),
    state,
    point: member.volume,
    // The data is no newer than its receipt, whatever the source claims.
    ...(point && { time: Math.min(point.time, point.received) }),
    ...(copy === undefined ? {} : { copy }),
    ...(upAfter === undefined ? {} : { 'up-after': upAfter }),
    ...problemFields(problem),
  };
}

function summarize(
  heading: Pick<Rehearsal, 'upid' | 'node' | 'time' | 'until'>,
  guests: RehearsedGuest[],
): Rehearsal {
  const has = (state: RehearsedGuest['state']) => guests.some((guest) => guest.state === state);
  const durations = guests.flatMap((guest) => guest['up-after'] ?? []);
  const times = guests.flatMap(({ time }) => time ?? []);
  return {
    ...heading,
    status: has('failed') ? 'failed' : has('running') ? 'warning' : 'ok',
    ...(durations.length > 0 ? { 'recovery-time': Math.max(...durations) } : {}),
    ...(times.length > 0 ? { 'data-age': Math.max(0, heading.time - Math.min(...times)) } : {}),
    guests,
  };
}

function logReport(
  { guests, 'recovery-time': seconds, 'data-age': age }: Rehearsal,
  task: TaskContext,
): void {
  const up = guests.filter(({ state }) => state === 'up').length;
  if (seconds !== undefined)
    task.log(
      msg`[rehearsal.recoveryTime] recovery time: ${up} of ${guests.length} guests were up after ${seconds} seconds`,
    );
  if (age !== undefined)
    task.log(msg`[rehearsal.dataAge] age of the oldest data: ${Math.ceil(age / 60)} minutes`);
}

/** Stopping the task ends the wait, and is no failure. */
async function hold(results: readonly MemberResult[], minutes: number, task: TaskContext): Promise<void> {
  const copies = results.flatMap(({ member, copy }) =>
    copy === undefined ? [] : `${copy} (${member.vmid})`,
  );
  if (copies.length === 0) return;
  const text = msg`[rehearsal.holding] these copies are kept for ${minutes} minutes, or until this task is stopped: ${listOf(copies)}`;
  task.log(text);
  task.progress(1, text);
  await sleep(minutes * 60_000, undefined, { signal: task.signal }).catch(() => {});
}
