/** Closes the open fixtures of a process that is interrupted, and will therefore not reach its own cleanup. */

const cleanups = new Set<() => Promise<unknown>>();

/** Returns a function that removes the cleanup again. */
export function onInterruption(cleanup: () => Promise<unknown>): () => void {
  cleanups.add(cleanup);
  return () => void cleanups.delete(cleanup);
}

/** Never rejects. */
export async function cleanUpAfterInterruption(): Promise<void> {
  for (const cleanup of cleanups) await cleanup().catch((error: unknown) => console.warn(String(error)));
}
