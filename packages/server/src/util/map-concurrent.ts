/** The same work for many things, a few of them at a time. */

/** Calls `work` with 0 to `count` - 1. Rejects with the first failure once nothing is under way any more. */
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
