/**
 * Coalesces concurrent calls to a slow operation, such as listing a large storage. Callers that arrive during
 * a run all share the next run, so every result is at least as recent as the call that requested it.
 */
export class Coalescer<T> {
  private readonly runs = new Map<string, { current: Promise<unknown>; next?: Promise<T> }>();

  /** Calls with the same `key` are coalesced. */
  run(key: string, work: () => Promise<T>): Promise<T> {
    const existing = this.runs.get(key);
    if (!existing) return this.begin(key, work);
    existing.next ??= existing.current.then(() => this.begin(key, work));
    return existing.next;
  }

  private begin(key: string, work: () => Promise<T>): Promise<T> {
    const result = work();
    const entry: { current: Promise<unknown>; next?: Promise<T> } = {
      current: result.then(
        () => {},
        () => {},
      ),
    };
    this.runs.set(key, entry);
    void entry.current.then(() => {
      if (entry.next === undefined) this.runs.delete(key);
    });
    return result;
  }
}
