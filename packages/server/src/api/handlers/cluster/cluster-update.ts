/** Handlers for updating the nodes of a cluster one at a time. */

import {
  clusterUpdateCancel,
  clusterUpdatePlan,
  clusterUpdateResume,
  clusterUpdateStart,
  clusterUpdateStatus,
} from '@ryokan/api/methods/cluster/cluster-update.ts';
import { nodeVersion } from '@ryokan/api/methods/node/nodes.ts';
import { clusterClient } from '../../../cluster/rpc/cluster-client.ts';
import type { Services } from '../../../node/services.ts';
import { withLocalEnd } from '../../../procedures/updates/rolling/local-end.ts';
import { nodesInOrder, planResult, planUpdate } from '../../../procedures/updates/rolling/plan.ts';
import {
  assertNoUnfinishedRun,
  cancelRun,
  readRun,
  statusOf,
} from '../../../procedures/updates/rolling/record.ts';
import { resumeUpdate, startUpdate, surroundingsOf } from '../../../procedures/updates/rolling/run.ts';
import { assertResumable } from '../../../procedures/updates/rolling/supervisor.ts';
import type { Call, HandlerTable } from '../../handler-table.ts';

export function clusterUpdateHandlers(table: HandlerTable, services: Services): void {
  const { store, paths } = services;
  const currentRun = () => withLocalEnd(paths, readRun(store));
  const self = services.settings.node;
  const clientFor = ({ signal, user }: Call) => clusterClient(services, { signal, user, retrySeconds: 0 });
  table.on(clusterUpdateStatus, () => statusOf(currentRun()));
  table.on(clusterUpdatePlan, async (options, call) =>
    planResult(await planUpdate({ client: clientFor(call), store, self }, options)),
  );
  table.onTask(clusterUpdateStart, {
    check({ nodes }) {
      nodesInOrder(store, self, nodes);
      assertNoUnfinishedRun(readRun(store));
    },
    run: (params, task) => startUpdate(services, params, task, surroundingsOf(services, task.signal)),
  });
  table.onTask(clusterUpdateResume, {
    check: (_params, call) =>
      assertResumable(currentRun(), (node) => clientFor(call).getOnce(node, nodeVersion, { node })),
    run: (params, task) => resumeUpdate(services, params, task, surroundingsOf(services, task.signal)),
  });
  table.on(clusterUpdateCancel, async (_params, call) => {
    await cancelRun(store, call.user);
    return null;
  });
}
