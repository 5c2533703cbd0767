/** Keeps a stream from being faster than it may. */
import { setTimeout as sleep } from 'node:timers/promises';

/** How hard a backup reads the disks of a guest. */
export interface ReadPace {
  readonly limit: RateLimit;
  /** Parts of a disk that are read at the same time. */
  readonly workers: number;
}

export class RateLimit {
  private readonly begin = performance.now();
  private done = 0;

  /** Bytes a second; undefined for no limit. */
  constructor(readonly rate: number | undefined) {}

  /** Resolves when so many bytes more may have gone through. */
  async pass(bytes: number, signal: AbortSignal): Promise<void> {
    if (this.rate === undefined) return;
    this.done += bytes;
    const wait = (this.done / this.rate) * 1000 - (performance.now() - this.begin);
    if (wait > 1) await sleep(wait, undefined, { signal });
  }
}
