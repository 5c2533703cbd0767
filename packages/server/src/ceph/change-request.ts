/**
 * The monitors do not respond during an election. A page can do without the answer, but a request for a change would
 * be refused for no reason, so its queries wait longer.
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import type { Method } from '@ryokan/api/method.ts';

/** All queries of a request share this time, because clients give up after 30 s. */
const electionWaitMs = 15_000;
const deadlines = new AsyncLocalStorage<number>();

/** Runs the handler of a request, with time for an election if the request changes Ceph. */
export function withElectionWait<T>({ verb, path }: Pick<Method, 'verb' | 'path'>, handle: () => T): T {
  if (verb === 'GET' || !path.includes('/ceph/')) return handle();
  return deadlines.run(performance.now() + electionWaitMs, handle);
}

export const remainingElectionWaitMs = (): number =>
  Math.max(0, (deadlines.getStore() ?? 0) - performance.now());
