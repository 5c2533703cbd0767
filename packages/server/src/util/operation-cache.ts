/**
 * Caches command output for the duration of one operation. For example, allocating a volume needs the free
 * space, the names in use and the pool, and a single `lvs` call provides all three.
 */
import { AsyncLocalStorage } from 'node:async_hooks';

const cacheStorage = new AsyncLocalStorage<Map<string, Promise<string>>>();

/** Runs `work` with a cache, so that each report is fetched only once until the cache is invalidated. */
export const withOperationCache = <T>(work: () => Promise<T>): Promise<T> =>
  cacheStorage.getStore() ? work() : cacheStorage.run(new Map(), work);

/** Returns the cached report for `key`, or calls `read` and caches its result. */
export function cachedInOperation(key: string, read: () => Promise<string>): Promise<string> {
  const cache = cacheStorage.getStore();
  const found = cache?.get(key) ?? read();
  cache?.set(key, found);
  return found;
}

/** Clears the current operation's cache. Call this after making a change. */
export const clearOperationCache = (): void => cacheStorage.getStore()?.clear();
