/** Runs jobs two at a time, shows their progress, and retries the failed ones where that is allowed. */
import { printLine } from '@ryokan/admin/terminal.ts';
import { type Job, labelOf } from './jobs.ts';
import { type Batch, runVitest, type VitestContext } from './run-vitest.ts';
import { type FileResult, mergeRetry } from './test-results.ts';

/** The timeouts of the tests assume that at most one other file runs at the same time. */
const maxConcurrentRuns = 2;

export interface RunContext extends VitestContext {
  /** An optional job does not start after `startByMs`, and is cancelled at `cancelAtMs`. */
  readonly limits?: { readonly startByMs: number; readonly cancelAtMs: number };
  /** Receives the final result of each job. */
  onResult(job: Job, result: FileResult): void;
}

interface Attempt {
  readonly batch: Batch;
  /** Set if this is the second try. */
  readonly firstResult?: FileResult;
}

const sharesProcess = ({ suite, env }: Job) => !suite.needsRoot && Object.keys(env).length === 0;

/** A second try runs alone, which distinguishes a timeout under load from a real failure. */
const runsAlone = ({ batch: [job], firstResult }: Attempt) =>
  sharesProcess(job) || job.suite.isSerial || firstResult !== undefined;

/** These files run three nodes and assert time limits, so they are paired with a lighter file if there is one. */
const isHeavy = ({ batch: [job] }: Attempt) => job.file.startsWith('test/cluster/');

function nextAttempt(queue: readonly Attempt[], running: readonly Attempt[]): Attempt | undefined {
  const [first] = queue;
  if (!first || running.length === 0) return first;
  if (running.length >= maxConcurrentRuns || [first, ...running].some(runsAlone)) return undefined;
  // Starting the heavy files early leaves the most light ones to pair them with.
  const peers = queue.filter(
    (other) => !runsAlone(other) && other.batch[0].isOptional === first.batch[0].isOptional,
  );
  return peers.find((other) => isHeavy(other) !== running.some(isHeavy)) ?? first;
}

/** Runs the unit files first, in one process, and then each other job in a process of its own. */
export async function runJobs(
  jobs: readonly Job[],
  context: RunContext,
): Promise<{ results: FileResult[]; omitted: Job[] }> {
  const results: FileResult[] = [];
  const omitted: Job[] = [];
  const [unit, ...units] = jobs.filter(sharesProcess);
  const queue = jobs.filter((job) => !sharesProcess(job)).map((job): Attempt => ({ batch: [job] }));
  if (unit) queue.unshift({ batch: [unit, ...units] });
  const running = new Map<Attempt, Promise<unknown>>();
  const interruption = new AbortController();

  async function attempt({ batch, firstResult }: Attempt): Promise<void> {
    const [job] = batch;
    const limits = job.isOptional && !firstResult ? context.limits : undefined;
    if (interruption.signal.aborted || (limits && Date.now() > limits.startByMs)) {
      if (firstResult) results.push(firstResult);
      else omitted.push(...batch);
      return;
    }
    const label = batch.length > 1 ? `${batch.length} unit test files` : labelOf(job);
    const startedAtMs = Date.now();
    printLine(`start   ${label}; ${firstResult ? 'second try, alone' : `${queue.length} more to go`}`);
    const outcome = await runVitest(batch, context, interruption.signal, limits?.cancelAtMs).catch(
      (error: unknown): FileResult[] => [
        { passed: [], failed: [`${label} could not be run: ${String(error)}`], skipped: [] },
      ],
    );
    const failure = outcome.find(({ failed }) => failed.length > 0);
    const verdict = failure ? 'FAILED' : outcome.length > 0 ? 'ok' : 'stopped';
    printLine(`${verdict.padEnd(7)} ${label}, ${Math.round((Date.now() - startedAtMs) / 1000)} s`);
    // Unit tests are deterministic, and safety tests exist to find rare failures.
    if (failure && !firstResult && job.suite.needsRoot && !job.isSafety && context.options.length === 0) {
      // Retrying at once would leave a core idle until the other file has ended. Optional files must not delay the retry.
      const firstOptional = queue.findIndex((other) => other.batch[0].isOptional);
      queue.splice(firstOptional < 0 ? queue.length : firstOptional, 0, { batch, firstResult: failure });
      return;
    }
    if (outcome.length === 0 && !firstResult) omitted.push(...batch);
    const final = firstResult ? [outcome[0] ? mergeRetry(firstResult, outcome[0]) : firstResult] : outcome;
    results.push(...final);
    // An error outside of the tests may come from any file of the process.
    if (final.some(({ file, failed }) => file === undefined && failed.length > 0)) return;
    for (const result of final) {
      const owner = batch.find(({ file }) => file === result.file);
      if (owner) context.onResult(owner, result);
    }
  }

  // Without a handler, the process would exit before it has removed its Debian 13 systems.
  const interrupt = () => interruption.abort();
  process.on('SIGINT', interrupt).on('SIGTERM', interrupt).on('SIGHUP', interrupt);
  while (queue.length + running.size > 0) {
    const next = nextAttempt(queue, [...running.keys()]);
    if (next) {
      queue.splice(queue.indexOf(next), 1);
      running.set(
        next,
        attempt(next).finally(() => running.delete(next)),
      );
    } else await Promise.race(running.values());
  }
  process.off('SIGINT', interrupt).off('SIGTERM', interrupt).off('SIGHUP', interrupt);
  if (interruption.signal.aborted)
    results.push({ passed: [], failed: ['the run was interrupted; --resume continues it'], skipped: [] });
  return { results, omitted };
}
