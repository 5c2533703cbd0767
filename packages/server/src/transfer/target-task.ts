/** Source-side client for the task that receives a guest on the target node. */
import { setTimeout as sleep } from 'node:timers/promises';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { callNode } from '../cluster/rpc/node-calls.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import type { TaskContext } from '../tasks/task.ts';
import type { TargetEndpoint } from './endpoint.ts';
import type { PeerWatch } from './peer-watch.ts';

export interface TargetTask {
  readonly services: GuestServices;
  readonly target: string;
  /** API path on the target node. */
  readonly path: string;
  readonly task: TaskContext;
  readonly watch: PeerWatch;
  /** Promise returned by `preconnectToTarget`. */
  readonly connected?: Promise<void>;
}

interface RemoteTask {
  readonly status: 'running' | 'stopped';
  readonly exitstatus?: string;
}

const remoteTask = ({ services, target, task }: TargetTask, upid: string): Promise<RemoteTask> =>
  callNode(services, target, { method: 'GET', path: `/nodes/${target}/tasks/${upid}/status` }, task.signal);

/**
 * Opens the connection to the target node while the offer is still being prepared. The offer then reuses this
 * connection. Never rejects.
 */
export const preconnectToTarget = ({
  services,
  target,
}: Pick<TargetTask, 'services' | 'target'>): Promise<void> =>
  callNode(services, target, { method: 'GET', path: '/version' }).then(
    () => {},
    () => {},
  );

/** Starts the task on the target node and returns its UPID. */
export async function startTargetTask(
  { services, target, path, task, connected }: TargetTask,
  offer: object,
): Promise<string> {
  await connected;
  const call = { method: 'POST', path, params: { offer: JSON.stringify(offer) }, isNext: true } as const;
  return callNode<string>(services, target, call, task.signal);
}

/** Cancels the task on the target node so that it stops waiting for the guest. */
export async function cancelTargetTask({ services, target }: TargetTask, upid: string): Promise<void> {
  await callNode(services, target, { method: 'DELETE', path: `/nodes/${target}/tasks/${upid}` });
}

/** Waits until the target node is listening and returns its endpoint. */
export async function waitForTargetEndpoint(targetTask: TargetTask, upid: string): Promise<TargetEndpoint> {
  const { services, target, path, task } = targetTask;
  for (;;) {
    const endpoint = await callNode<TargetEndpoint | null>(
      services,
      target,
      { method: 'GET', path },
      task.signal,
    );
    if (endpoint) {
      targetTask.watch.watchAddress(endpoint.host);
      return endpoint;
    }
    const { status, exitstatus } = await remoteTask(targetTask, upid);
    if (status === 'stopped') throw targetFailedError(target, exitstatus);
    await sleep(20, undefined, { signal: task.signal });
  }
}

/**
 * Waits for the target node's task to finish. On success, the guest is on the target node, in the run state
 * that it had before the transfer.
 */
export async function waitForTargetTask(targetTask: TargetTask, upid: string): Promise<void> {
  for (;;) {
    const { status, exitstatus = '' } = await remoteTask(targetTask, upid);
    if (status === 'stopped') {
      if (exitstatus !== 'OK' && !exitstatus.startsWith('WARNINGS'))
        throw targetFailedError(targetTask.target, exitstatus);
      return;
    }
    await sleep(20, undefined, { signal: targetTask.task.signal });
  }
}

const targetFailedError = (target: string, reason: string | undefined) =>
  new RyokanError(
    'failed',
    msg('migration.targetFailed')`The task on the target node '${target}' failed: ${String(reason)}`,
  );
