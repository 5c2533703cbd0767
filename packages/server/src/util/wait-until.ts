/** Polls for a condition. Time is measured with the monotonic clock, so setting the date has no effect. */

import { setTimeout as sleep } from 'node:timers/promises';
import { backoffMs } from '@ryokan/api/util/backoff.ts';

export interface Clock {
  now(): number;
  sleep(ms: number): Promise<unknown>;
}

/** Called repeatedly once a timeout has expired. The wait continues for as long as it returns true. */
export type KeepsWaiting = () => boolean;

export interface WaitOptions {
  /** The pause between two checks. */
  readonly intervalMs: number;
  /** The pause before the first check, for a state that is stale at first. */
  readonly initialDelayMs?: number;
  /** If set, the pause grows after each check until it reaches this value. */
  readonly maxIntervalMs?: number;
  /** Omit to wait indefinitely. A check that is in progress is not interrupted. */
  readonly timeoutMs?: number | undefined;
  readonly keepsWaiting?: KeepsWaiting | undefined;
  /** Rejects the wait with the signal's reason instead of pausing. */
  readonly signal?: AbortSignal | undefined;
  /** Set to false if the wait must not keep the process alive. */
  readonly ref?: boolean;
  /** Replaces real time, for a caller that measures time in its own way. */
  readonly clock?: Clock | undefined;
}

type NotYet = false | undefined | null;
type Check<T> = () => T | NotYet | Promise<T | NotYet>;

const backoffFactor = 1.3;
/** Interval between the calls of a `KeepsWaiting`. */
export const extensionMs = 250;

const monotonicClock = ({ signal, ref = true }: WaitOptions): Clock => ({
  now: () => performance.now(),
  sleep: (ms) =>
    sleep(ms, undefined, { signal, ref }).catch((error: unknown) => {
      throw signal?.reason ?? error;
    }),
});

/**
 * Calls `check` until it returns a truthy value, and returns that value. Returns undefined on timeout, and rejects
 * if `check` throws. Only a check that began after the deadline can cause a timeout, so a stalled process does not
 * give up on a condition that was met in the meantime.
 */
export function waitUntil<T>(check: Check<T>, options: WaitOptions & { timeoutMs?: undefined }): Promise<T>;
export function waitUntil<T>(check: Check<T>, options: WaitOptions): Promise<T | undefined>;
export async function waitUntil<T>(check: Check<T>, options: WaitOptions): Promise<T | undefined> {
  const { intervalMs, maxIntervalMs = intervalMs, timeoutMs = Infinity, signal } = options;
  const clock = options.clock ?? monotonicClock(options);
  let deadline = clock.now() + timeoutMs;
  if (options.initialDelayMs) await clock.sleep(options.initialDelayMs);
  const backoff = { firstMs: intervalMs, maxMs: Math.max(intervalMs, maxIntervalMs), factor: backoffFactor };
  for (let pauses = 0; ; pauses++) {
    const isLast = clock.now() >= deadline;
    const result = await check();
    if (result) return result;
    signal?.throwIfAborted();
    if (isLast && !options.keepsWaiting?.()) return undefined;
    if (isLast) deadline = clock.now() + extensionMs;
    // A timer can fire up to a millisecond early, which would cost an additional check.
    const remainingMs = Math.max(0, Math.ceil(deadline - clock.now())) + 1;
    await clock.sleep(Math.min(backoffMs(backoff, pauses), remainingMs));
  }
}

/** Repeats `work` while it fails with a temporary error. Rejects with the last error on timeout. */
export async function retryWhile<T>(
  isTemporary: (error: unknown) => boolean,
  work: () => Promise<T>,
  options: WaitOptions,
): Promise<T> {
  let lastError: unknown;
  const success = await waitUntil(async () => {
    try {
      return { value: await work() };
    } catch (error) {
      if (!isTemporary(error)) throw error;
      lastError = error;
      return undefined;
    }
  }, options);
  if (!success) throw lastError;
  return success.value;
}
