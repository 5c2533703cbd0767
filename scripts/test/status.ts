/** Implements `./ryokan test status`. */
import { printLine } from '@ryokan/admin/terminal.ts';
import { type Job, labelOf } from './jobs.ts';
import { printJobs } from './plan.ts';
import type { JobState, ResultStore } from './result-store.ts';
import { printList } from './test-results.ts';

/** Returns true if the job need not run again. Skips are never accepted for a file in which no test passed. */
export const isSettled = ({ name, record }: JobState, acceptsSkips: boolean): boolean =>
  name === 'passed' || name === 'flaky' || (name === 'skipped' && acceptsSkips && record?.passed !== 0);

/** Returns the exit code: 0 if every job has passed, 1 if one has failed, and otherwise 3. */
export function printStatus(jobs: readonly Job[], store: ResultStore, acceptsSkips: boolean): number {
  const states = new Map(jobs.map((job) => [job, store.stateOf(job)]));
  const inState = (name: JobState['name']) => jobs.filter((job) => states.get(job)?.name === name);
  const describe = (job: Job) => {
    const record = states.get(job)?.record;
    return `${labelOf(job)}: ${record?.reason}${record?.logFolder ? `\n    ${record.logFolder}` : ''}`;
  };
  printJobs('Not run', inState('not run'));
  printJobs('Partial run', inState('partial'), describe);
  printList('Skipped some tests', inState('skipped').map(describe));
  printList('Flaky (passed after a failure)', inState('flaky').map(describe));
  printList('Failed', inState('failed').map(describe));
  const names = ['passed', 'failed', 'flaky', 'skipped', 'partial', 'not run'] as const;
  const counts = names.map((name) => `${inState(name).length} ${name}`);
  printLine(`\nBuild ${store.tree.sharedHash}: ${counts.join(', ')}`);
  if (inState('failed').length > 0) return 1;
  return [...states.values()].every((state) => isSettled(state, acceptsSkips)) ? 0 : 3;
}
