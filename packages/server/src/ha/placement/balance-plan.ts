/**
 * Plans the migrations that would balance the load across all guests of the cluster, so that the user can
 * preview them.
 */

import type { HaClusterState } from '../failover-outlook.ts';
import { effectiveRules } from './effective-rules.ts';
import { Placement } from './placement.ts';
import { bestMove, imbalanceOf } from './rebalance.ts';
import { usageOfAllGuests } from './usage.ts';

export interface PlannedMove {
  readonly sid: string;
  readonly from: string;
  readonly to: string;
  /** Imbalance after this move, as a fraction. */
  readonly imbalance: number;
}

const maxMoves = 10;

export function balancePlan(present: HaClusterState): {
  readonly imbalance: number;
  readonly moves: readonly PlannedMove[];
} {
  const { configuration, load } = present;
  const { scheduling } = configuration;
  const nodes = present.nodes.filter(({ online }) => online).map(({ name }) => name);
  const usage = usageOfAllGuests(scheduling.mode, load);
  const rules = effectiveRules(
    configuration.rules,
    present.nodes.map(({ name }) => name),
  );
  const running = new Map(
    [...load.guests].filter(([, guest]) => guest.running && nodes.includes(guest.node)),
  );
  const seats = new Map([...running].map(([sid, { node }]) => [sid, { node }]));
  const placement = new Placement({
    available: () => nodes,
    rules,
    seats,
    usage,
    blockingReason: present.blockingReason,
  });
  const imbalance = imbalanceOf(usage, nodes);
  const moves: PlannedMove[] = [];
  const alreadyMoved = new Set<string>();
  while (moves.length < maxMoves && imbalanceOf(usage, nodes) > scheduling.threshold) {
    const candidates = [...seats].flatMap(([sid, { node }]) => {
      const group = placement.groupOf(sid).filter((member) => seats.has(member));
      return group[0] !== sid || alreadyMoved.has(sid) ? [] : { sids: group, from: node };
    });
    const move = bestMove(candidates, { usage, placement }, nodes, scheduling);
    if (!move) break;
    alreadyMoved.add(move.sid);
    for (const sid of placement.groupOf(move.sid)) {
      if (!seats.has(sid)) continue;
      usage.shift(sid, move.from, move.to);
      seats.set(sid, { node: move.to });
      moves.push({ sid, from: move.from, to: move.to, imbalance: move.after });
    }
  }
  return { imbalance, moves };
}
