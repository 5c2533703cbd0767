import { clusterUpdatePlan, clusterUpdateStatus } from '@ryokan/api/methods/cluster/cluster-update.ts';
import { nodeAptHistory } from '@ryokan/api/methods/node/package-history.ts';
import { nodeAptCleanupPlan, nodeAptStatus, nodeAptUpdates } from '@ryokan/api/methods/node/packages.ts';
import { useEffect } from 'react';
import { useTasks } from '../../../api/hooks.ts';
import { onTaskEnd } from '../../../api/live.ts';
import { invalidate } from '../../../api/query.ts';

const types = ['aptupdate', 'aptupgrade', 'aptcleanup', 'clusterupdate'];

/** Reloads the page's data when an update task ends. Returns whether one is running on the node, or on any node. */
export function useUpdateTasks(node?: string): boolean {
  useEffect(
    () =>
      onTaskEnd(({ type }) => {
        if (types.includes(type))
          void invalidate(
            nodeAptStatus,
            nodeAptUpdates,
            nodeAptHistory,
            nodeAptCleanupPlan,
            clusterUpdatePlan,
            clusterUpdateStatus,
          );
      }),
    [],
  );
  return useTasks().some(
    (task) => task.endtime === undefined && types.includes(task.type) && (node ?? task.node) === task.node,
  );
}
