/** Compares each enabled job in jobs.cfg, of any type, with the results that its schedule should have produced. */
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { parseSections, type Section, sectionValue } from '../../config-store/documents/section-document.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import { type Finding, finding, type HealthCheck, listOf } from '../../host/health-check.ts';
import { readableTime } from '../../util/readable-time.ts';
import { jobRuns } from './history.ts';
import { isEnabled, jobs, jobsCfg, lastRun, nextRun, nodesWithLastRun } from './jobs.ts';

type Runs = ReturnType<typeof jobRuns>;

/** How long after its time a run may be missing, so that a reboot stays quiet. The same limit as for backups. */
const graceMs = 6 * 3600_000;
const maxRunMs = 24 * 3600_000;

export const jobsCheck = (
  store: ConfigStore,
  isOnline: (node: string) => boolean,
  now = Date.now,
): HealthCheck => ({
  id: 'jobs',
  scope: 'cluster',
  intervalMs: 60_000,
  async run() {
    const findings: Finding[] = [];
    for (const job of jobs(store).filter(isEnabled)) {
      const runs = jobRuns(store, job, isOnline, now() / 1000);
      const found = failedRun(job, runs) ?? (await missingRun(store, job, runs, now()));
      if (found) findings.push(found);
    }
    return findings;
  },
});

/** The check `backups` reports the failed and overdue backups of each guest. */
const isCheckedPerGuest = ({ type }: Section): boolean => type === 'vzdump';

const jobFinding = ({ type, id }: Section, text: AnyText, remedy: AnyText): Finding =>
  finding(`${type}-job-${id}`, 'warning', text, { remedy });

function failedRun(job: Section, runs: Runs): Finding | undefined {
  const { type = '', id } = job;
  // The check `standby` reports its failures, with the guest or the source that has caused them.
  if (type === 'standby') return undefined;
  const last = runs.find(({ status }) => status !== 'running');
  const failed = last?.nodes.filter(({ status }) => status !== 'ok' && status !== 'running') ?? [];
  if (!last || failed.length === 0) return undefined;
  if (isCheckedPerGuest(job) && (last.status !== 'failed' || failed.some(({ guests }) => guests > 0)))
    return undefined;
  const text =
    last.status === 'warning'
      ? msg`[health.jobWarned] The last run of the ${type} job '${id}' ended with warnings.`
      : msg`[health.jobFailed] The last run of the ${type} job '${id}' failed or was incomplete.`;
  return jobFinding(
    job,
    text,
    msg`[snapshot.jobRemedy] Read the job's task log on ${listOf(failed.map(({ node }) => node))}. A node without a task was offline or needs an update.`,
  );
}

async function missingRun(
  store: ConfigStore,
  job: Section,
  runs: Runs,
  nowMs: number,
): Promise<Finding | undefined> {
  if (isCheckedPerGuest(job)) return undefined;
  const overdue = (dueMs: number) =>
    jobFinding(
      job,
      msg`[health.jobOverdue] The run of the ${job.type ?? ''} job '${job.id}' that was due at ${readableTime(Math.floor(dueMs / 1000))} has no result.`,
      msg`[health.jobOverdueRemedy] Stop its task if that hangs. Otherwise, choose a time at which the node is running.`,
    );
  const finished = runs.find(({ status }) => status !== 'running')?.time ?? 0;
  const hung = runs.findLast(({ time }) => time > finished && nowMs - time * 1000 > maxRunMs);
  if (hung) return overdue(hung.time * 1000);
  const starts = [undefined, ...nodesWithLastRun(store, job)].map((node) => lastRun(store, job, node) || 0);
  const lastMs = Math.max(runs[0]?.time ?? 0, ...starts) * 1000;
  const isLate = (dueMs: number | undefined): dueMs is number =>
    dueMs !== undefined && nowMs - dueMs > graceMs;
  if (!isLate(nextRun(job, lastMs))) return undefined;
  const dueMs = nextRun(job, Math.max(lastMs, await scheduledSince(store, job, nowMs)));
  return isLate(dueMs) ? overdue(dueMs) : undefined;
}

/** Returns since when the job has been enabled with its present schedule, as far as the history shows. In ms. */
async function scheduledSince(store: ConfigStore, job: Section, nowMs: number): Promise<number> {
  let sinceMs = nowMs;
  for (const { time, text } of await store.history(jobsCfg)) {
    const then = parseSections(text ?? '').find(({ id }) => id === job.id);
    if (!then || !isEnabled(then) || sectionValue(then, 'schedule') !== sectionValue(job, 'schedule')) break;
    sinceMs = time;
  }
  return sinceMs;
}
