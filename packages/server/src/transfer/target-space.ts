/**
 * Pauses a copy to another node while a storage on that node is nearly full. Local copies on that node are
 * paused in the same way.
 */

import type { ResultOf } from '@ryokan/api/method.ts';
import { nodeStorageStatus } from '@ryokan/api/methods/storage/storage.ts';
import { clusterClient } from '../cluster/rpc/cluster-client.ts';
import type { MustWait } from '../host/process/pause-when-full.ts';
import { mustWaitFor, SpaceWaitReporter } from '../storage/copy/waiting-for-space.ts';
import type { TargetTask } from './target-task.ts';

type Status = Pick<ResultOf<typeof nodeStorageStatus>, 'nearly-full'>;

/**
 * Returns the backpressure check for the target storages. `statusOf` queries the status of one storage on the
 * target node.
 */
export function targetMustWait(
  { services, target, task }: Pick<TargetTask, 'services' | 'target' | 'task'>,
  storages: Iterable<string>,
  statusOf = (storage: string): Promise<Status> =>
    clusterClient(services, { signal: task.signal }).getOnce(target, nodeStorageStatus, {
      node: target,
      storage,
    }),
): MustWait {
  const waiting = new SpaceWaitReporter((line) => task.log(line));
  const mustWait = async (storage: string) =>
    waiting.update(storage, (await statusOf(storage))['nearly-full'] === 1);
  return mustWaitFor({ mustWait }, storages);
}
