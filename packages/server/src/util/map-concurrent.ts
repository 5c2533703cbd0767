/** Runs an async function for each item, with bounded concurrency. */

/**
 * Calls `work` for each index from 0 to `count` - 1. After a failure, waits for the calls in progress and
 * rejects with the first error.
 */
export async function inLanes(
  count: number,
  atOnce: number,
  work: (index: number) => Promise<void>,
): Promise<void> {
  let next = 0;
  let failure: { readonly error: unknown } | undefined;
  const lane = async () => {
    while (next < count && !failure) {
      try {
        await work(next++);
      } catch (error) {
        failure ??= { error };
      }
    }
  };
  await Promise.all(Array.from({ length: Math.min(atOnce, count) }, lane));
  if (failure) throw failure.error;
}
