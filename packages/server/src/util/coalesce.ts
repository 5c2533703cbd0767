/**
 * Work that many ask for at once and that takes a while, such as the list of a large storage: while one run is under way,
 * all who come share the next one. Nobody gets an answer that is older than the question.
 */
export class SharedRuns<T> {
  private readonly runs = new Map<string, { current: Promise<unknown>; next?: Promise<T> }>();

  /** `key` says what the work is about. */
  run(key: string, work: () => Promise<T>): Promise<T> {
    const present = this.runs.get(key);
    if (!present) return this.begin(key, work);
    present.next ??= present.current.then(() => this.begin(key, work));
    return present.next;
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
