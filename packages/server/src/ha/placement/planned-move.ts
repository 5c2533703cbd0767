/** Checks a move that the user requested against the HA rules, before the move is ordered. */

import type { Present } from '../forecast.ts';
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
  { configuration, nodes, managerStatus }: Present,
  sid: string,
  node: string,
): PlannedMove {
  const rules = effectiveRules(
    configuration.rules,
    nodes.map(({ name }) => name),
  );
  const group = rules.groups.get(sid) ?? [sid];
  const services = managerStatus?.value.service_status ?? {};
  const forbidden = group.filter((one) => {
    const rule = rules.nodeRules.get(one);
    return rule?.strict && rule.nodes.has(node) !== (rule.affinity === 'positive');
  });
  const opponents = [...(rules.opponents.get(sid) ?? [])].filter((one) => {
    const status = services[one];
    return (
      status !== undefined && status.state !== 'stopped' && (status.node === node || status.target === node)
    );
  });
  return {
    companions: group.filter((one) => one !== sid && configuration.services.has(one)),
    blocking: [
      ...forbidden.map((one) => ({ sid: one, cause: 'node-affinity' as const })),
      ...opponents.map((one) => ({ sid: one, cause: 'resource-affinity' as const })),
    ],
  };
}
