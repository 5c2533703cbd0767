/** Limits the throughput of a stream. */
import { setTimeout as sleep } from 'node:timers/promises';

/** Limits on how fast a backup reads a guest's disks. */
export interface ReadLimits {
  readonly limit: RateLimit;
  /** Number of concurrent reads per disk. */
  readonly workers: number;
}

export class RateLimit {
  private readonly begin = performance.now();
  private done = 0;

  /** `rate` is in bytes per second, or undefined for no limit. */
  constructor(readonly rate: number | undefined) {}

  /** Waits until the rate limit allows another `bytes` bytes. */
  async throttle(bytes: number, signal: AbortSignal): Promise<void> {
    if (this.rate === undefined) return;
    this.done += bytes;
    const wait = (this.done / this.rate) * 1000 - (performance.now() - this.begin);
    if (wait > 1) await sleep(wait, undefined, { signal });
  }
}
