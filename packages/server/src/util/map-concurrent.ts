/** Runs an async function for each item, with bounded concurrency. */

/**
 * Calls `work` for each index from 0 to `count` - 1. After a failure, waits for the calls in progress and
 * rejects with the first error.
 */
export async function mapConcurrent(
  count: number,
  concurrency: number,
  work: (index: number) => Promise<void>,
): Promise<void> {
  let next = 0;
  let failure: { readonly error: unknown } | undefined;
  const worker = async () => {
    while (next < count && !failure) {
      try {
        await work(next++);
      } catch (error) {
        failure ??= { error };
      }
    }
  };
  await Promise.all(Array.from({ length: Math.min(concurrency, count) }, worker));
  if (failure) throw failure.error;
}
