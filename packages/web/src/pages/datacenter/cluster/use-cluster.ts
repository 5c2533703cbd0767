import type { ResultOf } from '@ryokan/api/method.ts';
import { clusterStatus } from '@ryokan/api/methods/cluster/cluster.ts';
import { useResources } from '../../../api/hooks.ts';
import { useCall } from '../../../api/query.ts';
import { may, useSession } from '../../../api/session.ts';

type StatusRow = ResultOf<typeof clusterStatus>[number];

export interface ClusterState {
  /** Undefined if this node is standalone. */
  readonly cluster: StatusRow | undefined;
  readonly nodes: readonly StatusRow[];
}

/**
 * Polling interval for the cluster status, because there is no event for loss of quorum. A standalone node
 * cannot lose quorum and does not poll.
 */
export const everyMs = 10_000;

/** Returns the cluster's members and quorum status, if the user has permission to see them. */
export function useCluster() {
  const { rows } = useResources();
  const several = rows.filter((row) => row.type === 'node').length > 1;
  const answer = useCall(
    clusterStatus,
    {},
    { enabled: may('dc', 'Sys.Audit'), everyMs: several ? everyMs : 0 },
  );
  const data: ClusterState | undefined = answer.data && {
    cluster: answer.data.find(({ type }) => type === 'cluster'),
    nodes: answer.data.filter(({ type }) => type === 'node'),
  };
  return { data, error: answer.error, refetch: answer.refetch };
}

/** Only root@pam may create, join or leave a cluster, regardless of privileges. */
export const useIsRoot = (): boolean => useSession()?.username === 'root@pam';
