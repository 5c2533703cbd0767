/** Decides which jobs fit in a budget, a shard or a CI run. No function here depends on earlier results. */
import { printLine } from '@ryokan/admin/terminal.ts';
import { type Job, labelOf } from './jobs.ts';
import type { Shard } from './request.ts';
import { type Limits, maxConcurrentRuns } from './run-jobs.ts';
import { selectJobs } from './select-tests.ts';
import { hashOf } from './source-tree.ts';
import { printList } from './test-results.ts';
import { safetyFiles } from './tiers.ts';

export interface Plan {
  /** These jobs run however long they take. */
  readonly required: readonly Job[];
  /** These jobs run if there is still time for them. */
  readonly optional: readonly Job[];
  readonly omitted: readonly Job[];
}

export const ciTargetSeconds = 38 * 60;
/** Time that .ci/run spends on npm, `./ryokan check` and the build. */
export const ciSetupSeconds = 210;
/** Share of the optional time that changed areas get first. The rest keeps the rotation going. */
const changedShare = 2 / 3;

/** Leaves time to stop a cancelled file's nodes before minute 45. */
export const ciLimits = (startedAtMs: number): Limits => ({
  endByMs: startedAtMs + 40 * 60_000,
  cancelAtMs: startedAtMs + 43.5 * 60_000,
});

/** Returns the expected wall-clock time. */
export const secondsOf = (jobs: readonly Job[]): number =>
  jobs.reduce((sum, { suite, seconds }) => sum + seconds / (suite.isSerial ? 1 : maxConcurrentRuns), 0);

/** In this order, a run does not end with one core idle. */
export const longestFirst = (jobs: readonly Job[]): Job[] => jobs.toSorted((a, b) => b.seconds - a.seconds);

/** Takes the jobs in order, and passes over those that no longer fit. */
export function withinBudget(jobs: readonly Job[], budgetSeconds: number): Job[] {
  const taken: Job[] = [];
  for (const job of jobs)
    if (job.seconds <= budgetSeconds && secondsOf([...taken, job]) <= budgetSeconds) taken.push(job);
  return taken;
}

/** Splits the jobs into parts of about equal duration, and returns one of them. */
export function shardOf(jobs: readonly Job[], { index, count }: Shard): Job[] {
  const parts = Array.from({ length: count }, (): Job[] => []);
  for (const job of longestFirst(jobs))
    parts.reduce((a, b) => (secondsOf(b) < secondsOf(a) ? b : a)).push(job);
  return parts[index - 1] ?? [];
}

/** Plans `test changed`. The affected files of the slow suites are listed as omitted. */
export function planChanged(jobs: readonly Job[], isChanged: (job: Job) => boolean): Plan {
  const affected = jobs.filter((job) => job.form !== 'long' && isChanged(job));
  const isFast = ({ suite }: Job) => suite.name === 'unit' || suite.name === 'integration';
  return { required: affected.filter(isFast), optional: [], omitted: affected.filter((job) => !isFast(job)) };
}

/** Plans what .ci/run does after the quick tier. `seed` decides the order of the rotation. */
export function planCi(jobs: readonly Job[], isChanged: (job: Job) => boolean, seed: string): Plan {
  const without = (all: readonly Job[], taken: readonly Job[]) => all.filter((job) => !taken.includes(job));
  const quick = selectJobs(['quick'], jobs);
  const candidates = without(jobs, quick).filter(({ form }) => form !== 'long');
  const required = candidates.filter(
    ({ suite, file }) => suite.name === 'unit' || safetyFiles.includes(file),
  );
  const rotation = without(candidates, required).sort((a, b) =>
    hashOf(seed, a.file) < hashOf(seed, b.file) ? -1 : 1,
  );
  const freeSeconds = ciTargetSeconds - ciSetupSeconds - secondsOf([...quick, ...required]);
  const changed = withinBudget(rotation.filter(isChanged), freeSeconds * changedShare);
  const optional = withinBudget([...changed, ...without(rotation, changed)], freeSeconds);
  return { required, optional, omitted: without(jobs, [...quick, ...required, ...optional]) };
}

/** Prints a line per job, except that a long list of unit files is only counted. */
export function printJobs(title: string, jobs: readonly Job[], describe = labelOf): void {
  const others = jobs.filter(({ suite }) => suite.name !== 'unit');
  const unitCount = jobs.length - others.length;
  const lines =
    unitCount > 40 ? [`${unitCount} unit test files`, ...others.map(describe)] : jobs.map(describe);
  printList(`${title} (${jobs.length}, about ${Math.ceil(secondsOf(jobs) / 60)} min)`, lines);
}

export const printOmitted = (jobs: readonly Job[]): void => printJobs('Omitted for lack of time', jobs);

export function printPlan({ required, optional, omitted }: Plan): number {
  const describe = (job: Job) => `${String(Math.ceil(job.seconds)).padStart(4)} s  ${labelOf(job)}`;
  printJobs('Selected', required, describe);
  printJobs('Selected if time permits', optional, describe);
  printOmitted(omitted);
  printLine(`\n${required.length + optional.length} selected, ${omitted.length} omitted`);
  return 0;
}
