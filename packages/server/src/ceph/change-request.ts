/**
 * The monitors do not respond during an election. A page can do without the answer, but a request for a change would
 * be refused for no reason, so its queries wait as long as the client does.
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import type { Method } from '@ryokan/api/method.ts';

/** All queries of a request share this time, because clients give up after 30 s. */
const electionWaitMs = 25_000;
const deadlines = new AsyncLocalStorage<number>();
let runningRequests = 0;

/** A storage on the managed cluster gets a Ceph user of its own. */
const changesCeph = ({ verb, path }: Pick<Method, 'verb' | 'path'>): boolean =>
  verb !== 'GET' && (path.includes('/ceph/') || path.startsWith('/storage'));

/** Runs the handler of a request, with time for an election if the request changes Ceph. */
export async function withElectionWait<T>(
  method: Pick<Method, 'verb' | 'path'>,
  handle: () => Promise<T>,
): Promise<T> {
  if (!changesCeph(method)) return handle();
  runningRequests++;
  try {
    return await deadlines.run(performance.now() + electionWaitMs, handle);
  } finally {
    // While it is enabled, AsyncLocalStorage slows down every promise of the process.
    if (--runningRequests === 0) deadlines.disable();
  }
}

export const remainingElectionWaitMs = (): number =>
  Math.max(0, (deadlines.getStore() ?? 0) - performance.now());
