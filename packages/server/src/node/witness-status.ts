/** Reports the state of the cluster's witness, which has no API and is therefore probed. */
import { clientPort, type Members, votersOf } from '../cluster/members-document.ts';
import { currentHaState, type HaServices } from '../ha/cluster-state.ts';
import type { HaClusterState } from '../ha/failover-outlook.ts';
import { probePort } from '../host/net/port-probe.ts';

export async function witnessOf(members: Members) {
  const { witness } = members;
  if (!witness) return undefined;
  const { name, address } = witness;
  const votes = votersOf(members).includes(name) ? 1 : 0;
  // A witness without a vote does not run etcd, so there is nothing to probe.
  const time = votes === 0 ? undefined : await probePort(address, clientPort, true);
  return { name, address, votes, online: time === undefined ? 0 : 1 } as const;
}

/** Returns the state in which to evaluate a node failure. A failed node cannot update its replicas anymore. */
export async function haStateForFailure(services: HaServices): Promise<HaClusterState> {
  const { members } = services.membership;
  const witness = members && (await witnessOf(members));
  return {
    ...currentHaState(services, witness?.online === 1),
    blockingReason: services.ha.env.recoveryBlockingReason,
  };
}
