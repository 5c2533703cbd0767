/** Splits a long loop in the daemon, so that other requests are answered in between. */
import { setImmediate } from 'node:timers/promises';

const sliceMs = 5;

export class TimeSlices {
  private endMs = performance.now() + sliceMs;

  constructor(private readonly signal?: AbortSignal) {}

  get isOver(): boolean {
    return performance.now() > this.endMs;
  }

  /** Yields to the event loop. Rejects if the request was aborted. */
  async next(): Promise<void> {
    await setImmediate();
    this.signal?.throwIfAborted();
    this.endMs = performance.now() + sliceMs;
  }

  /** Like `Array.map`, but yields whenever a slice is over. */
  async map<Item, Result>(items: Iterable<Item>, convert: (item: Item) => Result): Promise<Result[]> {
    const results: Result[] = [];
    for (const item of items) {
      if (this.isOver) await this.next();
      results.push(convert(item));
    }
    return results;
  }
}
