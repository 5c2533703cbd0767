/**
 * Follows a start, stop or migration of an HA guest. The task of such a request ends as soon as HA has accepted
 * it, so the result has to be read from the state of the guest.
 */

import { cachedGuest } from './guest-names.ts';
import { onTaskEnd } from './live.ts';
import { queryClient } from './query.ts';
import { type Guest, outcome, type Task } from './rows.ts';

/** The tasks with which HA carries out each type of request. */
const workOf = {
  hastart: ['qmstart', 'vzstart'],
  hastop: ['qmstop', 'vzstop'],
  hamigrate: ['qmigrate', 'vzmigrate'],
} as const;

export type HaRequestType = keyof typeof workOf;
export const isHaRequest = (type: string): type is HaRequestType => Object.hasOwn(workOf, type);

export type HaResult =
  | { readonly state: 'done'; readonly guest: Guest }
  | { readonly state: 'failed'; readonly task?: Task }
  | { readonly state: 'unfinished' };

/** How long a request may wait while the guest is not locked for the work. */
const patienceMs = 10 * 60_000;

function isDone(type: HaRequestType, source: string, guest: Guest): boolean {
  if (type === 'hamigrate') return guest.node !== source && guest.lock === undefined;
  return guest.status === (type === 'hastart' ? 'running' : 'stopped');
}

/** Resolves with the result of a request. `node` is the node that the guest was on at the time. */
export function followHaRequest(type: HaRequestType, vmid: number, node: string): Promise<HaResult> {
  let resolve: (result: HaResult) => void;
  const promise = new Promise<HaResult>((settle) => {
    resolve = settle;
  });
  // A stop is the way out of the error state, so only a new error counts.
  const hadError = cachedGuest(vmid)?.hastate === 'error';
  const check = () => {
    const guest = cachedGuest(vmid);
    if (guest?.hastate === 'error' && !hadError) resolve({ state: 'failed' });
    else if (guest && isDone(type, node, guest)) resolve({ state: 'done', guest });
  };
  const timer = setInterval(() => cachedGuest(vmid)?.lock || resolve({ state: 'unfinished' }), patienceMs);
  const work: readonly string[] = workOf[type];
  const stops = [
    () => clearInterval(timer),
    queryClient.getQueryCache().subscribe(check),
    onTaskEnd((task) => {
      if (task.id === String(vmid) && work.includes(task.type) && outcome(task) === 'failed')
        resolve({ state: 'failed', task });
    }),
  ];
  check();
  return promise.finally(() => {
    for (const stop of stops) stop();
  });
}
