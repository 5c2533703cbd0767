/** The task by which the new node receives a guest, as the old one sees it. */
import { setTimeout as sleep } from 'node:timers/promises';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { callNode } from '../cluster/rpc/node-calls.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import type { Landing } from '../migration/protocol.ts';
import type { TaskContext } from '../tasks/task.ts';

export interface Arrival {
  readonly services: GuestServices;
  readonly target: string;
  /** Of the API of the new node. */
  readonly path: string;
  readonly task: TaskContext;
  /** Of `callAhead`. */
  readonly connected?: Promise<void>;
}

interface RemoteTask {
  readonly status: 'running' | 'stopped';
  readonly exitstatus?: string;
}

const remoteTask = ({ services, target, task }: Arrival, upid: string): Promise<RemoteTask> =>
  callNode(services, target, { method: 'GET', path: `/nodes/${target}/tasks/${upid}/status` }, task.signal);

/** Connects to the new node while this one still prepares the offer, which takes the same connection. Never rejects. */
export const callAhead = ({ services, target }: Pick<Arrival, 'services' | 'target'>): Promise<void> =>
  callNode(services, target, { method: 'GET', path: '/version' }).then(
    () => {},
    () => {},
  );

/** Begins the task of the new node; gives its UPID. */
export async function beginArrival(
  { services, target, path, task, connected }: Arrival,
  offer: object,
): Promise<string> {
  await connected;
  const call = { method: 'POST', path, params: { offer: JSON.stringify(offer) }, isNext: true } as const;
  return callNode<string>(services, target, call, task.signal);
}

/** Ends the task of the new node, which has nothing to wait for any more. */
export async function cancelArrival({ services, target }: Arrival, upid: string): Promise<void> {
  await callNode(services, target, { method: 'DELETE', path: `/nodes/${target}/tasks/${upid}` });
}

/** Waits until the new node listens. */
export async function untilListening(arrival: Arrival, upid: string): Promise<Landing> {
  const { services, target, path, task } = arrival;
  for (;;) {
    const landing = await callNode<Landing | null>(services, target, { method: 'GET', path }, task.signal);
    if (landing) return landing;
    const { status, exitstatus } = await remoteTask(arrival, upid);
    if (status === 'stopped') throw refused(target, exitstatus);
    await sleep(20, undefined, { signal: task.signal });
  }
}

/** Waits until the new node's task has ended, which is when the guest is there and runs as it did here. */
export async function untilEnded(arrival: Arrival, upid: string): Promise<void> {
  for (;;) {
    const { status, exitstatus = '' } = await remoteTask(arrival, upid);
    if (status === 'stopped') {
      if (exitstatus !== 'OK' && !exitstatus.startsWith('WARNINGS'))
        throw refused(arrival.target, exitstatus);
      return;
    }
    await sleep(20, undefined, { signal: arrival.task.signal });
  }
}

const refused = (target: string, reason: string | undefined) =>
  new RyokanError(
    'failed',
    msg('migration.targetFailed')`Node '${target}' could not take over the guest: ${String(reason)}`,
  );
