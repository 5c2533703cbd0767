/** Exponential backoff with jitter for requests to a remote datastore. */

import { setTimeout } from 'node:timers/promises';
import { backoffMs } from '@ryokan/api/util/backoff.ts';

export interface RetryPolicy {
  /** No further attempt starts once the delays and the failed attempts have taken this long. */
  readonly budgetMs: number;
  /** Replaces the timer in tests. */
  readonly sleep?: (delayMs: number) => Promise<void>;
}

/** Outlasts a restart of the server or a period of throttling. */
export const transferRetries: RetryPolicy = { budgetMs: 300_000 };

/** For queries that a user may be waiting for. */
export const queryRetries: RetryPolicy = { budgetMs: 15_000 };

const ceiling = { firstMs: 400, maxMs: 20_000 };

/** Tracks the retries of one request. */
export class Backoff {
  private retries = 0;
  private spentMs = 0;
  private attemptStart = performance.now();

  constructor(private readonly policy: RetryPolicy) {}

  /** Waits before the next attempt, for at least `minDelayMs`. Returns false if that would exceed the budget. */
  async wait(minDelayMs = 0): Promise<boolean> {
    const ceilingMs = backoffMs(ceiling, this.retries++);
    // The jitter keeps concurrent requests from all returning at the same moment.
    const delayMs = Math.max(minDelayMs, ceilingMs / 2) + (Math.random() * ceilingMs) / 2;
    this.spentMs += performance.now() - this.attemptStart + delayMs;
    if (this.spentMs > this.policy.budgetMs) return false;
    await (this.policy.sleep ?? setTimeout)(delayMs);
    this.attemptStart = performance.now();
    return true;
  }
}
