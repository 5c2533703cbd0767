import type { ResultOf } from '@ryokan/api/method.ts';
import { clusterStatus } from '@ryokan/api/methods/cluster/cluster.ts';
import { useResources } from '../../../api/hooks.ts';
import { useCall } from '../../../api/query.ts';
import { hasAreaPrivilege } from '../../../api/session.ts';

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
  const hasMultipleNodes = rows.filter((row) => row.type === 'node').length > 1;
  const query = useCall(
    clusterStatus,
    {},
    { enabled: hasAreaPrivilege('dc', 'Sys.Audit'), everyMs: hasMultipleNodes ? everyMs : 0 },
  );
  const data: ClusterState | undefined = query.data && {
    cluster: query.data.find(({ type }) => type === 'cluster'),
    nodes: query.data.filter(({ type }) => type === 'node'),
  };
  return { data, error: query.error, refetch: query.refetch };
}
