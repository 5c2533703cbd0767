/** Source-side client for the task that receives a guest on the target node. */

import { RyokanError } from '@ryokan/api/errors.ts';
import { version } from '@ryokan/api/methods/cluster/cluster.ts';
import { lxcTargetEndpoint, lxcTargetTask } from '@ryokan/api/methods/migration/lxc-migration.ts';
import {
  qemuPrepareMigrationTarget,
  qemuTargetEndpoint,
} from '@ryokan/api/methods/migration/qemu-migration.ts';
import { replicaPrepareTarget, replicaTargetEndpoint } from '@ryokan/api/methods/migration/replication.ts';
import { taskStop } from '@ryokan/api/methods/node/tasks.ts';
import type { AnyText } from '@ryokan/api/text.ts';
import { msg } from '@ryokan/api/text.ts';
import { clusterClient } from '../cluster/rpc/cluster-client.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import type { GuestType } from '../guests/core/guest-store.ts';
import type { TaskContext } from '../tasks/task.ts';
import type { TargetEndpoint } from './endpoint.ts';
import type { PeerWatch } from './peer-watch.ts';

export interface TargetTask {
  readonly services: GuestServices;
  readonly target: string;
  /** What the target node receives: a migrating guest, or the replica of a replication job. */
  readonly subject:
    | { readonly type: GuestType; readonly vmid: number }
    | { readonly type: 'replica'; readonly id: string };
  readonly task: TaskContext;
  readonly watch: PeerWatch;
  /** Promise returned by `preconnectToTarget`. */
  readonly connected?: Promise<void>;
}

const methods = {
  qemu: { start: qemuPrepareMigrationTarget, endpoint: qemuTargetEndpoint },
  lxc: { start: lxcTargetTask, endpoint: lxcTargetEndpoint },
  replica: { start: replicaPrepareTarget, endpoint: replicaTargetEndpoint },
};

/** The guest may be paused during a wait, so the client polls often and gives up as early as the peer watch. */
export const targetClient = ({ services, task }: TargetTask) =>
  clusterClient(services, { signal: task.signal, pollMs: 20, retrySeconds: 20 });

/**
 * Opens the connection to the target node while the offer is still being prepared. The offer then reuses this
 * connection. Never rejects.
 */
export const preconnectToTarget = ({
  services,
  target,
}: Pick<TargetTask, 'services' | 'target'>): Promise<void> =>
  clusterClient(services)
    .getOnce(target, version, {})
    .then(
      () => {},
      () => {},
    );

/** Starts the task on the target node and returns its UPID. */
export async function startTargetTask(targetTask: TargetTask, offer: object): Promise<string> {
  const { type, ...subject } = targetTask.subject;
  const params = { ...subject, node: targetTask.target, offer: JSON.stringify(offer) };
  await targetTask.connected;
  return targetClient(targetTask).send(params.node, methods[type].start, params, { isNext: true });
}

/** Cancels the task on the target node so that it stops waiting for the guest. */
export async function cancelTargetTask({ services, target }: TargetTask, upid: string): Promise<void> {
  await clusterClient(services).send(target, taskStop, { node: target, upid });
}

/** Waits until the target node is listening and returns its endpoint. */
export async function waitForTargetEndpoint(targetTask: TargetTask, upid: string): Promise<TargetEndpoint> {
  const { target } = targetTask;
  const { type, ...subject } = targetTask.subject;
  const client = targetClient(targetTask);
  for (; ; await client.pause()) {
    const endpoint = await client.get(target, methods[type].endpoint, { ...subject, node: target });
    if (endpoint) {
      targetTask.watch.watchAddress(endpoint.host);
      return endpoint;
    }
    const end = await client.taskEnd(target, upid);
    if (end) throw targetFailedError(target, end.status);
  }
}

/**
 * Waits for the target node's task to finish. On success, the guest is on the target node, in the run state
 * that it had before the transfer.
 */
export async function waitForTargetTask(targetTask: TargetTask, upid: string): Promise<void> {
  const { outcome, status } = await targetClient(targetTask).waitForTaskEnd(targetTask.target, upid);
  if (outcome === 'failed') throw targetFailedError(targetTask.target, status);
}

const targetFailedError = (target: string, reason: AnyText) =>
  new RyokanError(
    'failed',
    msg`[migration.targetFailed] the task on the target node '${target}' failed: ${reason}`,
  );
