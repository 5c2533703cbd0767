/**
 * Caches command output for the duration of one operation. For example, allocating a volume needs the free
 * space, the names in use and the pool, and a single `lvs` call provides all three.
 */
import { AsyncLocalStorage } from 'node:async_hooks';

const looks = new AsyncLocalStorage<Map<string, Promise<string>>>();

/** Runs `work` with a cache, so that each report is fetched only once until the cache is invalidated. */
export const withOneLook = <T>(work: () => Promise<T>): Promise<T> =>
  looks.getStore() ? work() : looks.run(new Map(), work);

/** Returns the cached report for `key`, or calls `read` and caches its result. */
export function lookUp(key: string, read: () => Promise<string>): Promise<string> {
  const known = looks.getStore();
  const found = known?.get(key) ?? read();
  known?.set(key, found);
  return found;
}

/** Clears the current operation's cache. Call this after making a change. */
export const forgetLooks = (): void => looks.getStore()?.clear();
