/** Queries on the cluster as the running HA service sees it. */

import type { Membership } from '../cluster/membership.ts';
import type { ConfigStore } from '../config-store/store.ts';
import { vmidOf } from './configuration.ts';
import type { HaClusterState } from './forecast.ts';
import type { HighAvailability } from './service.ts';

export interface HaServices {
  readonly store: ConfigStore;
  readonly ha: HighAvailability;
  readonly membership: Membership;
}

/** Returns the current cluster state as HA sees it. */
export function currentHaState(services: HaServices): HaClusterState {
  const { env } = services.ha;
  const { members } = services.membership;
  return {
    configuration: env.configuration(),
    load: env.load(),
    nodes: env.nodes(),
    managerStatus: env.managerStatus(),
    agents: agentsOf(services),
    isQuorum(present) {
      const witness = members?.witness ? 1 : 0;
      return (present.length + witness) * 2 > env.nodes().length + witness;
    },
    blockingReason: (sid, node) => env.blockingReason(sid, node),
  };
}

/** Returns the last status that the HA agent of each node has reported. */
export function agentsOf({ ha }: HaServices) {
  return Object.fromEntries(
    ha.env.nodes().flatMap(({ name }) => {
      const status = ha.env.agentStatus(name);
      return status ? [[name, status]] : [];
    }),
  );
}

/** Returns the `ha` field of a guest's `status/current` response. */
export function guestHaStatus({ ha }: HaServices, vmid: number) {
  const service = [...ha.env.configuration().services.values()].find(({ sid }) => vmidOf(sid) === vmid);
  if (!service) return { managed: 0 as const };
  const { state, group } = service;
  return { managed: 1 as const, state, ...(group === undefined ? {} : { group }) };
}
