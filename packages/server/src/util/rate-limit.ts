/** Limits the throughput of a stream. */
import { setTimeout as sleep } from 'node:timers/promises';

/** Limits on how fast a backup reads a guest's disks. */
export interface ReadLimits {
  readonly limit: RateLimit;
  /** Number of concurrent reads per disk. */
  readonly workers: number;
}

/** Unused time makes up for short hiccups. Any more would let a stream burst after a pause. */
const maxCreditMs = 1000;

export class RateLimit {
  /** The time by which the limit allows all bytes so far. */
  private dueAtMs = performance.now();

  /** `rate` is in bytes per second, or undefined for no limit. */
  constructor(readonly rate: number | undefined) {}

  /** Waits until the rate limit allows another `bytes` bytes. */
  async throttle(bytes: number, signal: AbortSignal): Promise<void> {
    if (this.rate === undefined) return;
    const now = performance.now();
    this.dueAtMs = Math.max(this.dueAtMs, now - maxCreditMs) + (bytes / this.rate) * 1000;
    const wait = this.dueAtMs - now;
    if (wait > 1) await sleep(wait, undefined, { signal });
  }
}
