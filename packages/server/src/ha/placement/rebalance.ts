/**
 * Balances the node load by moving one service at a time. A service is moved only if the imbalance has
 * persisted and the move reduces it significantly. The load of all guests is counted. `balancePlan` previews
 * the same moves.
 */
import type { Scheduling } from '../configuration.ts';
import type { RoundView } from '../manager/round-view.ts';
import type { Usage } from './usage.ts';

export interface Move {
  readonly sid: string;
  readonly from: string;
  readonly to: string;
  /** Imbalance before and after the move, as fractions. */
  readonly before: number;
  readonly after: number;
}

export class Rebalancer {
  constructor(private readonly view: RoundView) {}

  run(): void {
    const { configuration, memory, env, options, services } = this.view;
    const { scheduling } = configuration;
    if (!scheduling.autoRebalance || scheduling.mode === 'basic') return;
    const isStable = services.all.every(({ state }) =>
      ['started', 'stopped', 'error', 'freeze'].includes(state),
    );
    if (!isStable || this.imbalance() <= scheduling.threshold) {
      memory.imbalancedSince = undefined;
      return;
    }
    memory.imbalancedSince ??= env.now();
    // The round that first sees the imbalance counts toward the hold duration.
    if (env.now() - memory.imbalancedSince < (scheduling.holdDuration - 1) * options.balanceRound) return;
    const move = bestMove(this.candidates(), this.view.usage, this.nodes(), scheduling);
    if (!move) return;
    memory.imbalancedSince = undefined;
    const percent = (value: number) => `${Math.round(value * 100)} %`;
    env.log(
      'info',
      `auto rebalance: imbalance ${percent(move.before)}, ${percent(move.after)} after this move`,
    );
    for (const sid of this.view.placement.groupOf(move.sid))
      if (services.get(sid)) {
        env.log('info', `migrate service '${sid}' to node '${move.to}'`);
        services.change(sid, sid.startsWith('vm:') ? 'migrate' : 'relocate', { target: move.to });
      }
  }

  private imbalance(): number {
    return imbalanceOf(this.view.usage, this.nodes());
  }

  private nodes(): readonly string[] {
    return this.view.nodes.available;
  }

  /** Returns each movable group of services with its possible target nodes. */
  private candidates(): Candidate[] {
    const { services, configuration, placement, nodes } = this.view;
    return services.entries().flatMap(([sid, status]) => {
      const group = placement.groupOf(sid).filter((member) => services.get(member));
      if (group[0] !== sid || status.state !== 'started') return [];
      const isMovable = group.every(
        (member) => services.get(member)?.running === 1 && configuration.services.get(member)?.autoRebalance,
      );
      if (!isMovable || !nodes.available.includes(status.node)) return [];
      const targets = nodes.available.filter(
        (node) =>
          node !== status.node &&
          placement.refusal(sid, node) === undefined &&
          placement.isAsGood(sid, node, status.node),
      );
      return targets.length === 0 ? [] : [{ sids: group, from: status.node, targets }];
    });
  }
}

export interface Candidate {
  readonly sids: readonly string[];
  readonly from: string;
  readonly targets: readonly string[];
}

/** Returns the imbalance, defined as the standard deviation of the node utilization divided by its mean. */
export function imbalanceOf(usage: Usage, nodes: readonly string[]): number {
  const fills = nodes.map((node) => {
    const { cpu, memory } = usage.fill(node);
    return (cpu + memory) / 2;
  });
  const average = fills.reduce((sum, fill) => sum + fill, 0) / Math.max(fills.length, 1);
  if (average <= 0) return 0;
  return Math.sqrt(fills.reduce((sum, fill) => sum + (fill - average) ** 2, 0) / fills.length) / average;
}

/** Returns the best move, or undefined if no single move improves the balance enough. */
export function bestMove(
  candidates: readonly Candidate[],
  usage: Usage,
  nodes: readonly string[],
  { margin, method }: Pick<Scheduling, 'margin' | 'method'>,
): Move | undefined {
  const before = imbalanceOf(usage, nodes);
  const moves = candidates.flatMap(({ sids, from, targets }) =>
    targets.map((to) => {
      for (const sid of sids) usage.shift(sid, from, to);
      const after = imbalanceOf(usage, nodes);
      for (const sid of sids) usage.shift(sid, to, from);
      const weight = sids.reduce((sum, sid) => sum + usage.weightOf(sid).memory, 0);
      return { sid: sids[0] ?? '', from, to, before, after, weight };
    }),
  );
  const worthwhile = moves.filter(({ after }) => before - after >= margin * before && after < before);
  const best = method === 'topsis' ? closestToIdeal(worthwhile) : leastImbalance(worthwhile);
  if (!best) return undefined;
  const { weight: _weight, ...move } = best;
  return move;
}

interface WeighedMove extends Move {
  /** Bytes of memory to copy. */
  readonly weight: number;
}

function leastImbalance(moves: readonly WeighedMove[]): WeighedMove | undefined {
  return moves.reduce<WeighedMove | undefined>(
    (best, move) => (!best || move.after < best.after - 1e-9 ? move : best),
    undefined,
  );
}

/**
 * Picks a move with TOPSIS, which chooses the alternative closest to the best value of each criterion and
 * farthest from the worst. The criteria are the resulting imbalance and the amount of memory to copy,
 * weighted 3 to 1.
 */
function closestToIdeal(moves: readonly WeighedMove[]): WeighedMove | undefined {
  const criteria = [
    { weight: 0.75, values: moves.map((move) => move.after) },
    { weight: 0.25, values: moves.map((move) => move.weight) },
  ].map(({ weight, values }) => {
    const length = Math.hypot(...values) || 1;
    return values.map((value) => (weight * value) / length);
  });
  const distance = (index: number, pick: (...values: number[]) => number) =>
    Math.hypot(...criteria.map((values) => (values[index] ?? 0) - pick(...values)));
  const scored = moves.map((move, index) => {
    const [toBest, toWorst] = [distance(index, Math.min), distance(index, Math.max)];
    return { move, score: toBest + toWorst === 0 ? 1 : toWorst / (toBest + toWorst) };
  });
  return scored.reduce<(typeof scored)[number] | undefined>(
    (best, candidate) => (!best || candidate.score > best.score + 1e-9 ? candidate : best),
    undefined,
  )?.move;
}
