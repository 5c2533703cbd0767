/** Delivers config store changes to the watchers in this process, filtered by path prefix. */
import { recordUnexpected } from '../host/unexpected-errors.ts';
import type { Change } from './store.ts';

interface Watch {
  readonly prefix: string;
  readonly onChange: (changes: readonly Change[]) => void;
  /** Sequence number of the last transaction that was published before this watch was registered. */
  readonly after: number;
}

export class ChangeFeed {
  readonly #watches = new Set<Watch>();
  readonly #queue: { readonly number: number; readonly changes: readonly Change[] }[] = [];
  #published = 0;
  #delivering = false;

  get watched(): boolean {
    return this.#watches.size > 0;
  }

  /** Registers a watch for future changes. Returns a function that cancels it. */
  watch(prefix: string, onChange: (changes: readonly Change[]) => void): () => void {
    const watch: Watch = { prefix, onChange, after: this.#published };
    this.#watches.add(watch);
    return () => {
      this.#watches.delete(watch);
    };
  }

  /**
   * Delivers transactions synchronously, oldest first. A reentrant call from a callback only queues its
   * transactions, which are delivered after the current ones. All watchers therefore see the same order.
   */
  publish(transactions: readonly (readonly Change[])[]): void {
    for (const changes of transactions) this.#queue.push({ number: ++this.#published, changes });
    if (this.#delivering) return;
    this.#delivering = true;
    for (let next = this.#queue.shift(); next; next = this.#queue.shift())
      this.#deliver(next.number, next.changes);
    this.#delivering = false;
  }

  /** Cancels all watches. */
  clear(): void {
    this.#watches.clear();
  }

  #deliver(number: number, changes: readonly Change[]): void {
    for (const watch of [...this.#watches]) {
      // An earlier callback may have canceled this watch.
      if (watch.after >= number || !this.#watches.has(watch)) continue;
      const seen = changes.filter((change) => change.path.startsWith(watch.prefix));
      if (seen.length > 0) callBack(watch, seen);
    }
  }
}

/** A callback that throws is a bug. The error is recorded, and delivery to the other watches continues. */
function callBack(watch: Watch, changes: readonly Change[]): void {
  try {
    watch.onChange(changes);
  } catch (error) {
    recordUnexpected(error, `a watch of '${watch.prefix}'`);
  }
}
