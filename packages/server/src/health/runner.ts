/** Runs the health checks of this node when they are due, and caches their results. */
import { randomBytes } from 'node:crypto';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import { messageOf, textOf } from '@ryokan/api/errors.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { type Finding, type FindingKey, finding, type HealthCheck, normalId } from '../host/health-check.ts';
import type { Logger } from '../host/log.ts';
import { deadline } from '../util/deadline.ts';
import { type CheckResult, nowSeconds, type RunMode } from './results.ts';

/** Interval of a check that names none. A check with at most this interval is quick. */
const roundMs = 60_000;
/** On a very slow CPU, a round every minute would leave little time for other work. */
export const roundPauseMs = (): number => Math.min(deadline(roundMs, 'cpu').ms(), 10 * roundMs);
/** Timers are not exact, and a check that is almost due must not wait for another round. */
const dueToleranceMs = 5000;
/** A failed check is repeated after this time at the latest. */
const retryMs = 5 * 60_000;
const hungAfterMs = 3 * 60_000;

interface CheckState {
  result?: CheckResult | undefined;
  /** On the monotonic clock, so that setting the time back does not suspend the checks. */
  startedAtMs: number;
  running?: Promise<void> | undefined;
  /** A run that waits for `running` to end. All requests that arrive in the meantime share it. */
  queued?: { mode: RunMode; readonly run: Promise<void> } | undefined;
  /** The check's `inputs` when it last started. */
  inputs?: string | undefined;
}

export class CheckRunner {
  private readonly states = new Map<HealthCheck, CheckState>();
  private lastTurn: Promise<unknown> = Promise.resolve();

  constructor(
    private readonly checks: readonly HealthCheck[],
    private readonly log: Logger,
    private readonly monotonicMs: () => number = () => performance.now(),
  ) {}

  /**
   * Starts the checks that `mode` selects, and returns all results after at most `waitMs`. A check that is still
   * running contributes its previous result, which the mode `all` marks as such. Runs of a check never overlap.
   */
  async results(mode: RunMode, withCluster: boolean, waitMs: number): Promise<CheckResult[]> {
    const checks = this.checks.filter(({ scope }) => withCluster || scope !== 'cluster');
    const pending = new Set<HealthCheck>();
    const runs = checks.flatMap((check) => {
      const run = this.runIfSelected(check, mode);
      if (!run) return [];
      pending.add(check);
      return run.then(() => pending.delete(check));
    });
    let timer: NodeJS.Timeout | undefined;
    await Promise.race([
      Promise.all(runs),
      new Promise((resolve) => {
        timer = setTimeout(resolve, waitMs).unref();
      }),
    ]);
    clearTimeout(timer);
    return checks.map((check) => {
      const result = this.resultOf(check);
      const isStale = mode === 'all' && result.complete && pending.has(check);
      return isStale ? unfinishedResult(check, result) : result;
    });
  }

  canCheck(check: string, open: FindingKey): boolean {
    try {
      return this.checks.find(({ id }) => id === check)?.canCheck?.(open) ?? true;
    } catch {
      return false;
    }
  }

  /** Returns the run to wait for. */
  private runIfSelected(check: HealthCheck, mode: RunMode): Promise<void> | undefined {
    const { intervalMs = roundMs } = check;
    const state = this.states.get(check) ?? { startedAtMs: Number.NEGATIVE_INFINITY };
    this.states.set(check, state);
    const ageMs = this.monotonicMs() - state.startedAtMs;
    if (state.running && ageMs >= hungAfterMs) return undefined;
    const needsNewRun = mode === 'all' || (mode === 'quick' && inputsOf(check) !== state.inputs);
    // A run in progress may have read the state before the remedy.
    if (state.running) return needsNewRun ? this.queue(check, state, mode) : state.running;
    const maxAgeMs = state.result?.complete ? intervalMs : Math.min(intervalMs, retryMs);
    const isForced = needsNewRun || (mode === 'quick' && intervalMs <= roundMs);
    if (!isForced && ageMs < maxAgeMs - dueToleranceMs) return undefined;
    // Another node has run the checks of the cluster in the meantime.
    if (ageMs > 3 * Math.max(intervalMs, roundPauseMs())) state.result = undefined;
    return this.start(check, state, mode);
  }

  private queue(check: HealthCheck, state: CheckState, mode: RunMode): Promise<void> {
    state.queued ??= {
      mode,
      run: Promise.resolve(state.running).then(() => {
        const queuedMode = state.queued?.mode ?? mode;
        state.queued = undefined;
        return state.running ?? this.start(check, state, queuedMode);
      }),
    };
    if (mode === 'all') state.queued.mode = mode;
    return state.queued.run;
  }

  private start(check: HealthCheck, state: CheckState, mode: RunMode): Promise<void> {
    state.startedAtMs = this.monotonicMs();
    state.inputs = inputsOf(check);
    state.running = this.run(check, state, mode);
    return state.running;
  }

  private async run(check: HealthCheck, state: CheckState, mode: RunMode): Promise<void> {
    // Checks that start together would otherwise all run before the next request is read.
    this.lastTurn = this.lastTurn.then(() => nextTurn());
    await this.lastTurn;
    try {
      if (mode === 'all' && check.refresh) await check.refresh();
      state.result = resultWith(check, await check.run({ isUrgent: mode === 'quick' }), 1, state.result);
    } catch (error) {
      if (state.result?.complete !== 0)
        this.log.warn({ check: check.id, reason: messageOf(error) }, 'a health check failed');
      state.result = failedResult(check, textOf(error), state.result);
    }
    state.running = undefined;
  }

  private resultOf(check: HealthCheck): CheckResult {
    const state = this.states.get(check);
    if (state?.running && this.monotonicMs() - state.startedAtMs >= hungAfterMs)
      state.result = failedResult(
        check,
        msg`[health.checkHangs] It has been running for more than ${hungAfterMs / 60_000} minutes.`,
        state.result,
      );
    return state?.result ?? failedResult(check, msg`[health.checkRuns] It is still running.`, undefined);
  }
}

/** If the inputs cannot be read, the run of the check reports why. */
function inputsOf(check: HealthCheck): string | undefined {
  try {
    return check.inputs?.();
  } catch {
    return undefined;
  }
}

/** ID of the finding that marks a previous result. It describes one request, and is never announced. */
export const unfinishedId = (check: string): string => `unfinished-${check}`;

function unfinishedResult(check: HealthCheck, previous: CheckResult): CheckResult {
  const text = msg`[health.unfinished] The check '${check.id}' is still running, so this is its previous result.`;
  const remedy = msg`[health.unfinishedRemedy] Wait a few minutes, then run 'ryokan doctor'.`;
  const findings = [...previous.findings, finding(unfinishedId(check.id), 'unknown', text, { remedy })];
  return { ...resultWith(check, findings, 0, previous), time: previous.time };
}

/** Keeps the previous findings, because nothing shows that they are resolved. */
function failedResult(check: HealthCheck, evidence: AnyText, previous: CheckResult | undefined): CheckResult {
  const id = `unchecked-${check.id}`;
  const unknown = finding(id, 'unknown', msg`[health.unchecked] The check '${check.id}' has no result.`, {
    evidence,
    remedy: msg`[health.uncheckedRemedy] Remove the cause, then run 'ryokan doctor --refresh 1'.`,
  });
  const kept = previous?.findings.filter((found) => found.id !== id) ?? [];
  return resultWith(check, [...kept, unknown], 0, previous);
}

function resultWith(
  { id: check, scope = 'node' }: HealthCheck,
  findings: readonly Finding[],
  complete: 0 | 1,
  previous: CheckResult | undefined,
): CheckResult {
  const time = nowSeconds();
  const firstSeen = new Map(previous?.findings.map(({ id, since }) => [id, since]));
  const seen = findings.map((found) => {
    const id = normalId(found.id);
    return { ...found, id, since: firstSeen.get(id) ?? time };
  });
  if (previous && isDeepStrictEqual(seen, previous.findings)) return { ...previous, time, complete };
  const revision = seen.length === 0 ? {} : { revision: randomBytes(6).toString('hex') };
  return { check, scope, time, complete, findings: seen, ...revision };
}
