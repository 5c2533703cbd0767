/** The schedule and the stored reports of a standby job's rehearsals, and the findings that follow from them. */

import { textOf } from '@ryokan/api/errors.ts';
import { type Rehearsal, standbyRehearse } from '@ryokan/api/methods/backup/standby-rehearsal.ts';
import { taskStop } from '@ryokan/api/methods/node/tasks.ts';
import { msg, textIn } from '@ryokan/api/text.ts';
import { isTestOutdated } from '../backup/check/health/boot-tests.ts';
import type { BackupServices } from '../backup/core/services.ts';
import { clusterClient } from '../cluster/rpc/cluster-client.ts';
import { catalog } from '../config-store/catalog/catalog.ts';
import { type Section, sectionValue } from '../config-store/documents/section-document.ts';
import type { ConfigStore } from '../config-store/store.ts';
import { type Finding, finding } from '../host/health-check.ts';
import type { JobType } from '../tasks/jobs/job-scheduler.ts';
import { nextRun } from '../tasks/jobs/jobs.ts';
import type { TaskContext } from '../tasks/task.ts';
import { requireStandbyJob, type StandbyJobConfig, standbySection } from './job.ts';
import { type FollowedGuest, guestsOfJob } from './records.ts';

const reports = catalog.standbyRehearsals.as<Rehearsal[]>();
const maxReports = 10;
/** Limits the size of the document for a job with many guests. */
const maxResults = 1000;
/** A scheduled rehearsal is overdue if it has no report by this long after its time. */
const graceSeconds = 6 * 3600;
const scheduleType = 'rehearsal';

/** Held while a rehearsal of the job runs. */
export const rehearsalLockName = (id: string): string => `rehearsal-${id}`;

/** Newest first. */
export const rehearsalsOf = (store: ConfigStore, id: string): Rehearsal[] => reports.read(store, id) ?? [];

export async function storeReport(store: ConfigStore, id: string, report: Rehearsal): Promise<void> {
  await reports.update(store, [id], (earlier = []) => keptReports([report, ...earlier]), {
    author: 'standby',
  });
}

/** Keeps the recent reports, and each guest's last result, which rehearsals of other guests must not displace. */
export function keptReports(newestFirst: readonly Rehearsal[]): Rehearsal[] {
  const seen = new Set<number>();
  let results = 0;
  return newestFirst.filter(({ guests }, index) => {
    const hasLastResult = guests.some(({ vmid }) => !seen.has(vmid));
    for (const { vmid } of guests) seen.add(vmid);
    results += guests.length;
    return hasLastResult || (index < maxReports && results <= maxResults);
  });
}

/** Returns the job's rehearsals as a job of their own, so that the scheduler can time them. */
function scheduleOf(job: Section): Section | undefined {
  const schedule = sectionValue(job, 'rehearsal-schedule');
  if (job.type !== standbySection || schedule === undefined) return undefined;
  const node = sectionValue(job, 'node') ?? '';
  return { type: scheduleType, id: job.id, lines: Object.entries({ schedule, node }) };
}

/** Identifies the rehearsals of a job in the scheduler's state and in the job history. */
export const rehearsalJob = (id: string): Section => ({ type: scheduleType, id, lines: [] });

/** The copies of a rehearsal may hold the memory that a failover needs. Does not wait for their removal. */
export async function stopRehearsal(services: BackupServices, id: string, task: TaskContext): Promise<void> {
  const { node } = services.settings;
  const upid = services.locks.holder(rehearsalLockName(id));
  if (upid === undefined) return;
  task.log(msg`[rehearsal.stopped] stopping the running rehearsal to free its memory`);
  await clusterClient(services, { signal: task.signal })
    .send(node, taskStop, { node, upid })
    .catch((error: unknown) =>
      task.warn(msg`[rehearsal.notStopped] the running rehearsal was not stopped: ${textOf(error)}`),
    );
}

export const rehearsalJobType = ({ store, settings: { node }, tasks, locks }: BackupServices): JobType => ({
  type: scheduleType,
  node,
  derivedFrom: scheduleOf,
  async start(section) {
    const { id } = section;
    if (sectionValue(section, 'node') !== node || locks.holder(rehearsalLockName(id)) !== undefined) return;
    const job = requireStandbyJob(store, id);
    if (
      guestsOfJob(store, job, () => {}).some(
        (guest) => guest.state !== 'active' && job.selects(guest.sourceVmid),
      )
    )
      await tasks.start(standbyRehearse, { node, id }, 'root@pam');
  },
});

/** `guests` are those that the job keeps ready. `now` is in seconds since the epoch. */
export function rehearsalFindings(
  job: Pick<StandbyJobConfig, 'id' | 'section'>,
  guests: readonly Pick<FollowedGuest, 'vmid' | 'points'>[],
  newestFirst: readonly Rehearsal[],
  now: number,
  nameOf: (vmid: number) => string = String,
): Finding[] {
  // A search for the last clean point says nothing about the newest one.
  const results = newestFirst
    .filter(({ until }) => until === undefined)
    .flatMap(({ time, guests }) => guests.map((result) => ({ result, time })));
  const lastOf = new Map(results.reverse().map((entry) => [entry.result.vmid, entry]));
  const schedule = scheduleOf(job.section);
  const remedy = msg`[rehearsal.healthRemedy] Run 'ryokan standby rehearse ${job.id}'. With the option 'rehearsal-schedule', the job does so regularly.`;
  const findings: Finding[] = [];
  const [overdue, unproven]: [number[], number[]] = [[], []];
  for (const { vmid, points } of guests) {
    const last = lastOf.get(vmid);
    if (last?.result.state === 'failed') {
      const text = msg`[rehearsal.healthFailed] The standby ${nameOf(vmid)} has failed its last rehearsal.`;
      const advice = msg`[rehearsal.healthFailedRemedy] Remove the cause, and run 'ryokan standby rehearse ${job.id}' again.`;
      const details = { evidence: textIn(last.result, 'problem'), remedy: advice };
      findings.push(finding(`standby-rehearsal-failed-${job.id}-${vmid}`, 'warning', text, details));
    }
    const since = last?.time ?? points.at(-1)?.received;
    if (since === undefined) continue;
    const dueMs = schedule && nextRun(schedule, since * 1000);
    if (dueMs !== undefined && now > dueMs / 1000 + graceSeconds) overdue.push(vmid);
    else if (!schedule && (!last || isTestOutdated(last, now * 1000))) unproven.push(vmid);
  }
  if (overdue.length > 0) {
    const text = msg`[rehearsal.healthOverdue] The scheduled rehearsal of the standby job '${job.id}' is overdue.`;
    findings.push(
      finding(`standby-rehearsal-overdue-${job.id}`, 'warning', text, { guests: overdue, remedy }),
    );
  }
  if (unproven.length > 0) {
    const text = msg`[rehearsal.healthNever] Some guests of the standby job '${job.id}' have had no recent rehearsal.`;
    findings.push(finding(`standby-rehearsal-never-${job.id}`, 'info', text, { guests: unproven, remedy }));
  }
  return findings;
}
