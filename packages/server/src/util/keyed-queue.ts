/** Serializes work that shares a key, in FIFO order. */
export class KeyedQueue {
  /** Promise of the most recently queued work for each key. */
  readonly #last = new Map<string, Promise<unknown>>();

  /**
   * Runs `work` once all earlier work with any of these keys has settled, or immediately if there is none.
   */
  run<Result>(keys: readonly string[], work: () => Promise<Result>): Promise<Result> {
    const before = keys.flatMap((key) => this.#last.get(key) ?? []);
    const result = before.length === 0 ? work() : Promise.allSettled(before).then(work);
    for (const key of keys) this.#last.set(key, result);
    const forget = (): void => {
      for (const key of keys) if (this.#last.get(key) === result) this.#last.delete(key);
    };
    result.then(forget, forget);
    return result;
  }
}
