import type { ResultOf } from '@ryokan/api/method.ts';
import { clusterStatus } from '@ryokan/api/methods/cluster/cluster.ts';
import { useResources } from '../../../api/hooks.ts';
import { useCall } from '../../../api/query.ts';
import { may, useSession } from '../../../api/session.ts';

type StatusRow = ResultOf<typeof clusterStatus>[number];

export interface ClusterState {
  /** Undefined: this node is on its own. */
  readonly cluster: StatusRow | undefined;
  readonly nodes: readonly StatusRow[];
}

/** No event tells of a lost quorum. Only a cluster can lose it, so a node on its own asks once. */
export const everyMs = 10_000;

/** Members and quorum, for those who may see them. */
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

/** Nobody else may create, join or leave a cluster, whatever their privileges. */
export const useIsRoot = (): boolean => useSession()?.username === 'root@pam';
