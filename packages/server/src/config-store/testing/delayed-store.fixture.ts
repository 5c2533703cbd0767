/** A store for tests of concurrent writers. */
import { setImmediate } from 'node:timers/promises';
import { MemoryStore } from '../memory-store.ts';

/** Checks a transaction only after other callers have had time to read, as the store of a cluster does. */
export class DelayedStore extends MemoryStore {
  #last: Promise<unknown> = Promise.resolve();

  override commit(...transaction: Parameters<MemoryStore['commit']>): Promise<number> {
    const result = this.#last.then(() => setImmediate()).then(() => super.commit(...transaction));
    this.#last = result.catch(() => {});
    return result;
  }
}
