/** Tracks the locks that the running code is nested in. Concurrent branches of one task each see only their own. */
import { AsyncLocalStorage } from 'node:async_hooks';

interface HeldLock {
  readonly name: string;
  /** Work that was started under a lock can outlive it. */
  isReleased: boolean;
}

const storage = new AsyncLocalStorage<readonly HeldLock[]>();

const unreleased = (): HeldLock[] => (storage.getStore() ?? []).filter((lock) => !lock.isReleased);

export const heldLocks = (): string[] => unreleased().map(({ name }) => name);

export async function whileHolding<T>(name: string, work: () => Promise<T>): Promise<T> {
  const lock = { name, isReleased: false };
  try {
    return await storage.run([...unreleased(), lock], work);
  } finally {
    lock.isReleased = true;
  }
}
