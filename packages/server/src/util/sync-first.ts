/** Makes many small system calls, such as `stat`, without the cost of the thread pool where they are fast. */

const syncBudgetMs = 5;

/** The number of items that a caller should pass at a time, which limits the concurrent calls. */
export const syncFirstBatchSize = 64;

/**
 * For a cached inode, the thread pool costs several times as much as the system call. So this uses `callSync` until the
 * storage turns out to be slow, and `call` concurrently for the remaining items. `callSync` can return undefined to
 * leave an item to `call`.
 */
export async function mapSyncFirst<Item, Result>(
  items: readonly Item[],
  callSync: (item: Item) => Result | undefined,
  call: (item: Item) => Promise<Result>,
): Promise<Result[]> {
  const deadline = performance.now() + syncBudgetMs;
  const results = items.map((item) => (performance.now() > deadline ? undefined : callSync(item)));
  if (results.every((result) => result !== undefined)) return results;
  return Promise.all(items.map((item, index) => results[index] ?? call(item)));
}
