/** Queries on the cluster as the running HA service sees it. */

import { type AnyText, msg, textIn } from '@ryokan/api/text.ts';
import { votersOf } from '../cluster/members-document.ts';
import type { Membership } from '../cluster/membership.ts';
import type { ConfigStore } from '../config-store/store.ts';
import { vmidOf } from './configuration.ts';
import type { HaClusterState } from './failover-outlook.ts';
import type { HighAvailability } from './service.ts';

export interface HaServices {
  readonly store: ConfigStore;
  readonly ha: HighAvailability;
  readonly membership: Membership;
}

/** Returns the current cluster state as HA sees it. */
export function currentHaState(services: HaServices, isWitnessOnline = true): HaClusterState {
  const { env } = services.ha;
  const { members } = services.membership;
  return {
    configuration: env.configuration(),
    load: env.load(),
    nodes: env.nodes(),
    managerStatus: env.managerStatus(),
    agents: agentsOf(services),
    isQuorum(present) {
      if (!members) return present.length > 0;
      const voters = votersOf(members);
      const votes = voters.filter(
        (name) => present.includes(name) || (isWitnessOnline && name === members.witness?.name),
      );
      return votes.length * 2 > voters.length;
    },
    blockingReason: (sid, node) => env.blockingReason(sid, node),
    beatOf: env.beatOf,
    hasStandbyMark: env.hasStandbyMark,
    replicaAge: (sid, node) => env.replicaAge(sid, node),
    unguardedReason: (sid, node) =>
      env.isGuardedOn(sid, node)
        ? blockedFenceReason(node, env.fenceBlockers(node))
        : (textIn(env.agentStatus(node)?.readiness ?? {}, 'problem') ??
          msg`[ha.notGuarded] The watchdog of node '${node}' does not cover it yet`),
  };
}

function blockedFenceReason(node: string, peers: readonly string[]): AnyText | undefined {
  if (peers.length === 0) return undefined;
  return msg`[ha.fenceBlocked] Node '${node}' cannot be fenced while these nodes send no heartbeats: ${peers.join(', ')}. Start Ryokan there. If the guest's node is powered off, you can also use 'pvecm recover-guests'`;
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
