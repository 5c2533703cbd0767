/** Schedules jobs on this machine, and retries the failed ones where that is allowed. */
import { printLine } from '@ryokan/admin/terminal.ts';
import { type Job, labelOf } from './jobs.ts';
import { type Batch, runVitest, type VitestContext } from './run-vitest.ts';
import { type FileResult, type FinalResult, mergeRetry } from './test-results.ts';

/** The timeouts of the tests assume that at most one other file runs at the same time. */
export const maxConcurrentRuns = 2;

/** Times in ms since the epoch. */
export interface Limits {
  /** The job does not start if it is expected to end later. */
  readonly endByMs?: number;
  /** The job is cancelled if it still runs. */
  readonly cancelAtMs?: number;
}

export interface RunContext extends VitestContext {
  limitsOf(job: Job): Limits;
}

interface Attempt {
  readonly batch: Batch;
  /** Set if this is the second try. */
  readonly firstResult?: FileResult;
}

const isUnit = ({ suite }: Job) => suite.name === 'unit';

/** A second try runs alone, which distinguishes a timeout under load from a real failure. */
const runsAlone = ({ batch: [job], firstResult }: Attempt) =>
  isUnit(job) || job.suite.isSerial || firstResult !== undefined;

/** These files run three nodes and assert time limits, so they are paired with a lighter file if there is one. */
const isHeavy = ({ batch: [job] }: Attempt) => job.file.startsWith('test/cluster/');

/** Runs the unit files first, in one process, and then each other job in a process of its own. */
export async function runJobs(
  jobs: readonly Job[],
  context: RunContext,
): Promise<{ results: FinalResult[]; omitted: Job[] }> {
  context.store.prune();
  const interruption = new AbortController();
  // Without a handler, the process would exit before it has removed its Debian 13 systems.
  const interrupt = () => interruption.abort();
  process.on('SIGINT', interrupt).on('SIGTERM', interrupt).on('SIGHUP', interrupt);
  const scheduler = new Scheduler(jobs, context, interruption.signal);
  await scheduler
    .run()
    .finally(() => process.off('SIGINT', interrupt).off('SIGTERM', interrupt).off('SIGHUP', interrupt));
  const { results, omitted } = scheduler;
  if (interruption.signal.aborted)
    results.push({ passed: [], failed: ['the run was interrupted; --resume continues it'], skipped: [] });
  return { results, omitted };
}

class Scheduler {
  readonly results: FinalResult[] = [];
  readonly omitted: Job[] = [];
  readonly #queue: Attempt[];
  readonly #running = new Map<Attempt, Promise<unknown>>();

  constructor(
    jobs: readonly Job[],
    private readonly context: RunContext,
    private readonly interruption: AbortSignal,
  ) {
    const [unit, ...units] = jobs.filter(isUnit);
    this.#queue = jobs.filter((job) => !isUnit(job)).map((job) => ({ batch: [job] }));
    if (unit) this.#queue.unshift({ batch: [unit, ...units] });
  }

  async run(): Promise<void> {
    while (this.#queue.length + this.#running.size > 0) {
      const next = this.#next();
      if (!next) {
        await Promise.race(this.#running.values());
        continue;
      }
      this.#queue.splice(this.#queue.indexOf(next), 1);
      this.#running.set(
        next,
        this.#attempt(next).finally(() => this.#running.delete(next)),
      );
    }
  }

  #next(): Attempt | undefined {
    const running = [...this.#running.keys()];
    const [first] = this.#queue;
    if (!first || running.length === 0) return first;
    if (running.length >= maxConcurrentRuns || [first, ...running].some(runsAlone)) return undefined;
    // Starting the heavy files early leaves the most light ones to pair them with.
    const wantsHeavy = !running.some(isHeavy);
    const limitOf = ({ batch: [job] }: Attempt) => this.context.limitsOf(job).endByMs;
    const peers = this.#queue.filter((attempt) => !runsAlone(attempt) && limitOf(attempt) === limitOf(first));
    return peers.find((attempt) => isHeavy(attempt) === wantsHeavy) ?? first;
  }

  async #attempt({ batch, firstResult }: Attempt): Promise<void> {
    const [job] = batch;
    if (firstResult) {
      const retry = (await this.#execute(batch, 'second try, alone')).find(({ file }) => file === job.file);
      this.results.push(retry ? mergeRetry(firstResult, retry) : firstResult);
      return;
    }
    const { endByMs = Number.POSITIVE_INFINITY, cancelAtMs } = this.context.limitsOf(job);
    const fits = () => Date.now() + job.seconds * 1000 <= endByMs;
    const results = fits() ? await this.#execute(batch, `${this.#queue.length} more to go`, cancelAtMs) : [];
    const [result] = results;
    // Unit tests are deterministic, and safety tests exist to find rare failures.
    const mayRetry = job.suite.needsRoot && !job.isSafety;
    // After --budget, --resume repeats a failed file. CI, which sets `cancelAtMs`, has no later run.
    const hasTime = cancelAtMs !== undefined || fits();
    if (!result) this.omitted.push(...batch);
    else if (mayRetry && hasTime && result.failed.length > 0)
      this.#queue.unshift({ batch, firstResult: result });
    else this.results.push(...results);
  }

  async #execute(batch: Batch, remark: string, cancelAtMs?: number): Promise<FileResult[]> {
    if (this.interruption.aborted) return [];
    const label = batch.length > 1 ? `${batch.length} unit test files` : labelOf(batch[0]);
    printLine(`--- ${label}; ${remark}`);
    return runVitest(batch, this.context, this.interruption, cancelAtMs).catch((error: unknown) => [
      { passed: [], failed: [`${label} could not be run: ${String(error)}`], skipped: [] },
    ]);
  }
}
