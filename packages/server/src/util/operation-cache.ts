/**
 * Reports of programs that one operation asks for several times: who allocates a volume wants to know the free space, the names in
 * use and the pool, and `lvs` tells all of it at once.
 */
import { AsyncLocalStorage } from 'node:async_hooks';

const looks = new AsyncLocalStorage<Map<string, Promise<string>>>();

/** Within `work` each report is made once, until something is changed. */
export const withOneLook = <T>(work: () => Promise<T>): Promise<T> =>
  looks.getStore() ? work() : looks.run(new Map(), work);

/** The report that was made already, or a new one. */
export function lookUp(key: string, read: () => Promise<string>): Promise<string> {
  const known = looks.getStore();
  const found = known?.get(key) ?? read();
  known?.set(key, found);
  return found;
}

/** What was seen may be different now. */
export const forgetLooks = (): void => looks.getStore()?.clear();
