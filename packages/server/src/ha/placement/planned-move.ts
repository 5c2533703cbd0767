/** Checks a move that the user requested against the HA rules, before the move is ordered. */

import type { HaClusterState } from '../failover-outlook.ts';
import { effectiveRules } from './effective-rules.ts';

export interface PlannedMove {
  /** Resources that move together with the requested one. */
  readonly companions: readonly string[];
  readonly blocking: readonly {
    readonly sid: string;
    readonly cause: 'node-affinity' | 'resource-affinity';
  }[];
}

export function plannedMove(
  { configuration, nodes, managerStatus }: HaClusterState,
  sid: string,
  node: string,
): PlannedMove {
  const rules = effectiveRules(
    configuration.rules,
    nodes.map(({ name }) => name),
  );
  const group = rules.groups.get(sid) ?? [sid];
  const services = managerStatus?.value.service_status ?? {};
  const forbidden = group.filter((member) => {
    const rule = rules.nodeRules.get(member);
    return rule?.strict && rule.nodes.has(node) !== (rule.affinity === 'positive');
  });
  const opponents = [...(rules.opponents.get(sid) ?? [])].filter((opponent) => {
    const status = services[opponent];
    return (
      status !== undefined && status.state !== 'stopped' && (status.node === node || status.target === node)
    );
  });
  return {
    companions: group.filter((member) => member !== sid && configuration.services.has(member)),
    blocking: [
      ...forbidden.map((member) => ({ sid: member, cause: 'node-affinity' as const })),
      ...opponents.map((opponent) => ({ sid: opponent, cause: 'resource-affinity' as const })),
    ],
  };
}
