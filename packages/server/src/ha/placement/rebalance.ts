/**
 * Balances the node load by moving one service at a time. A service is moved only if the imbalance has
 * persisted and the move reduces it significantly. The load of all guests is counted. `balancePlan` previews
 * the same moves.
 */
import type { Scheduling } from '../configuration.ts';
import type { RoundView } from '../manager/round-view.ts';
import type { Amount } from './load.ts';
import type { Placement } from './placement.ts';
import type { Usage } from './usage.ts';

export interface Move {
  readonly sid: string;
  readonly from: string;
  readonly to: string;
  /** Imbalance before and after the move, as fractions. */
  readonly before: number;
  readonly after: number;
}

/** Smaller differences are rounding errors. */
const tolerance = 1e-9;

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
    const move = bestMove(this.candidates(), this.view, this.nodes(), scheduling);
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

  /** Returns each movable group of services. */
  private candidates(): Candidate[] {
    const { services, configuration, placement, nodes } = this.view;
    return services.entries().flatMap(([sid, status]) => {
      const group = placement.groupOf(sid).filter((member) => services.get(member));
      if (group[0] !== sid || status.state !== 'started') return [];
      const isMovable = group.every(
        (member) => services.get(member)?.running === 1 && configuration.services.get(member)?.autoRebalance,
      );
      if (!isMovable || !nodes.available.includes(status.node)) return [];
      return { sids: group, from: status.node };
    });
  }
}

export interface Candidate {
  readonly sids: readonly string[];
  readonly from: string;
}

const meanOf = ({ cpu, memory }: Amount): number => (cpu + memory) / 2;

/** Returns the imbalance, defined as the standard deviation of the node utilization divided by its mean. */
export function imbalanceOf(usage: Usage, nodes: readonly string[]): number {
  const fills = nodes.map((node) => meanOf(usage.fill(node)));
  const average = fills.reduce((sum, fill) => sum + fill, 0) / Math.max(fills.length, 1);
  if (average <= 0) return 0;
  return Math.sqrt(fills.reduce((sum, fill) => sum + (fill - average) ** 2, 0) / fills.length) / average;
}

/** Returns a function with the imbalance after `weight` has moved, whose cost does not depend on the number of nodes. */
function imbalanceAfterMove(usage: Usage, nodes: readonly string[]) {
  const fills = new Map(nodes.map((node) => [node, meanOf(usage.fill(node))]));
  const average = fills.values().reduce((sum, fill) => sum + fill, 0) / nodes.length;
  const squares = fills.values().reduce((sum, fill) => sum + (fill - average) ** 2, 0);
  const addedSquare = (node: string, change: number) =>
    change * (2 * ((fills.get(node) ?? 0) - average) + change);
  return (weight: Amount, from: string, to: string): number => {
    const [lost, gained] = [meanOf(usage.shareOf(weight, from)), meanOf(usage.shareOf(weight, to))];
    const drift = (gained - lost) / nodes.length;
    const variance =
      (squares + addedSquare(from, -lost) + addedSquare(to, gained)) / nodes.length - drift ** 2;
    return average + drift > 0 ? Math.sqrt(Math.max(variance, 0)) / (average + drift) : 0;
  };
}

/** Returns the best move, or undefined if no single move improves the balance enough. */
export function bestMove(
  candidates: readonly Candidate[],
  { usage, placement }: { readonly usage: Usage; readonly placement: Placement },
  nodes: readonly string[],
  { margin, method }: Pick<Scheduling, 'margin' | 'method'>,
): Move | undefined {
  const before = imbalanceOf(usage, nodes);
  const imbalanceAfter = imbalanceAfterMove(usage, nodes);
  const worthwhile: WeighedMove[] = [];
  for (const { sids, from } of candidates) {
    const weight = sids
      .map((sid) => usage.weightOf(sid))
      .reduce((a, b) => ({ cpu: a.cpu + b.cpu, memory: a.memory + b.memory }));
    for (const to of nodes) {
      const after = to === from ? before : imbalanceAfter(weight, from, to);
      if (before - after >= margin * before && after < before - tolerance)
        worthwhile.push({ sid: sids[0] ?? '', from, to, before, after, weight: weight.memory });
    }
  }
  // This runs the preflight, which is too slow for every guest and node.
  const isAllowed = ({ sid, from, to }: Move) =>
    placement.isAsGood(sid, to, from) && placement.refusal(sid, to) === undefined;
  const best =
    method === 'topsis'
      ? closestToIdeal(worthwhile.filter(isAllowed))
      : leastImbalance(worthwhile, isAllowed);
  if (!best) return undefined;
  const { weight: _weight, ...move } = best;
  return move;
}

interface WeighedMove extends Move {
  /** Bytes of memory to copy. */
  readonly weight: number;
}

function leastImbalance(
  moves: readonly WeighedMove[],
  isAllowed: (move: Move) => boolean,
): WeighedMove | undefined {
  return moves.reduce<WeighedMove | undefined>(
    (best, move) => ((!best || move.after < best.after - tolerance) && isAllowed(move) ? move : best),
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
    const length = Math.sqrt(values.reduce((sum, value) => sum + value ** 2, 0)) || 1;
    const scaled = values.map((value) => (weight * value) / length);
    const best = scaled.reduce((a, b) => Math.min(a, b), Infinity);
    return { scaled, best, worst: scaled.reduce((a, b) => Math.max(a, b), -Infinity) };
  });
  const distance = (index: number, end: 'best' | 'worst') =>
    Math.hypot(...criteria.map((criterion) => (criterion.scaled[index] ?? 0) - criterion[end]));
  const scored = moves.map((move, index) => {
    const [toBest, toWorst] = [distance(index, 'best'), distance(index, 'worst')];
    return { move, score: toBest + toWorst === 0 ? 1 : toWorst / (toBest + toWorst) };
  });
  return scored.reduce<(typeof scored)[number] | undefined>(
    (best, candidate) => (!best || candidate.score > best.score + tolerance ? candidate : best),
    undefined,
  )?.move;
}
