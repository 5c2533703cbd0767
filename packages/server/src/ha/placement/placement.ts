/** Chooses nodes for services: rules first, then priorities, then how full the nodes are. */
import type { EffectiveRules } from './effective-rules.ts';
import type { Usage } from './usage.ts';

/** Where a service is, and where it is going to be. */
export interface Seat {
  readonly node: string;
  readonly target?: string | undefined;
}

export interface PlacementView {
  /** Nodes that may get services at present. */
  available(): readonly string[];
  readonly rules: EffectiveRules;
  /** Of the services that run or are about to. */
  readonly seats: ReadonlyMap<string, Seat>;
  readonly usage: Usage;
  /** What speaks against a guest on a node; see ManagerEnv. */
  obstacle(sid: string, node: string): string | undefined;
}

export interface Wishes {
  /** Nodes that it has to leave. */
  readonly without?: readonly string[];
  /** Nodes on which it has failed to start: others take their place only when rules prefer them as much. */
  readonly failed?: readonly string[];
  /** Chosen among equals: where it is now, or where it belongs. */
  readonly prefer?: string | undefined;
}

/** Why a service may not be on a node. */
export type Refusal = 'node-affinity' | 'resource-affinity' | 'obstacle';

export class Placement {
  constructor(private readonly view: PlacementView) {}

  /** The node where a service should start. Undefined: there is none at present. */
  choose(sid: string, { without = [], failed = [], prefer }: Wishes = {}): string | undefined {
    const free = this.view
      .available()
      .filter((node) => !without.includes(node) && this.refusal(sid, node) === undefined);
    const best = this.preferred(sid, free).filter((node) => !failed.includes(node));
    if (prefer !== undefined && best.includes(prefer) && this.companionsAllow(sid, prefer, best))
      return prefer;
    return this.view.usage.best(sid, this.withCompanions(sid, best));
  }

  /** Whether a running service is right where it is: 'must' leave, 'should' leave for a better node, or 'stay'. */
  judge(sid: string, node: string): 'stay' | 'should' | 'must' {
    const available = this.view.available();
    if (
      !available.includes(node) ||
      this.forbiddenByRule(sid, node) ||
      this.meetsOpponent(sid, node, 'later')
    )
      return 'must';
    const free = available.filter((one) => one === node || this.refusal(sid, one) === undefined);
    const best = this.preferred(sid, free);
    if (!best.includes(node)) {
      // Its group has to be together first, and those that are on a better node draw it after them.
      const isTorn =
        best.some((one) => this.membersOn(sid, one) > 0) || !this.companionsAllow(sid, node, free);
      return isTorn ? 'must' : 'should';
    }
    return this.companionsAllow(sid, node, best) ? 'stay' : 'must';
  }

  /** What speaks against a service on a node, for all that have to be with it. */
  refusal(sid: string, node: string): Refusal | undefined {
    const group = this.groupOf(sid);
    if (group.some((one) => this.forbiddenByRule(one, node))) return 'node-affinity';
    if (this.meetsOpponent(sid, node, 'now')) return 'resource-affinity';
    return group.some((one) => this.view.obstacle(one, node) !== undefined) ? 'obstacle' : undefined;
  }

  /** Whether rules prefer the other node as much as this one. */
  isAsGood(sid: string, other: string, node: string): boolean {
    return this.preferred(sid, [other, node]).includes(other);
  }

  groupOf(sid: string): readonly string[] {
    return this.view.rules.groups.get(sid) ?? [sid];
  }

  /** Services that keep it off a node. */
  opponentsOn(sid: string, node: string, when: 'now' | 'later' = 'now'): string[] {
    return [...(this.view.rules.opponents.get(sid) ?? [])].filter((one) => {
      const seat = this.view.seats.get(one);
      if (!seat) return false;
      const { target = seat.node } = seat;
      return target === node || (when === 'now' && seat.node === node);
    });
  }

  private meetsOpponent(sid: string, node: string, when: 'now' | 'later'): boolean {
    return this.opponentsOn(sid, node, when).length > 0;
  }

  private forbiddenByRule(sid: string, node: string): boolean {
    return this.priority(sid, node) === undefined;
  }

  /** Undefined: strictly forbidden. */
  private priority(sid: string, node: string): number | undefined {
    const rule = this.view.rules.nodeRules.get(sid);
    if (!rule) return 0;
    const own = rule.nodes.get(node);
    const isWanted = (own !== undefined) === (rule.affinity === 'positive');
    if (!isWanted) return rule.strict ? undefined : -1;
    return own ?? 0;
  }

  /** Those with the highest priority for the whole group. */
  private preferred(sid: string, nodes: readonly string[]): readonly string[] {
    const group = this.groupOf(sid);
    const priority = (node: string) =>
      Math.min(
        ...group.map((one) =>
          this.view.rules.nodeRules.has(one) ? (this.priority(one, node) ?? -1) : Number.MAX_VALUE,
        ),
      );
    const highest = Math.max(...nodes.map(priority));
    return nodes.filter((node) => priority(node) === highest);
  }

  /** The nodes, of these, where most of its group are. */
  private withCompanions(sid: string, nodes: readonly string[]): readonly string[] {
    const counts = nodes.map((node) => this.membersOn(sid, node));
    const most = Math.max(...counts);
    if (most <= 0) return nodes;
    return nodes
      .filter((_node, index) => counts[index] === most)
      .sort()
      .slice(0, 1);
  }

  private companionsAllow(sid: string, node: string, nodes: readonly string[]): boolean {
    return this.withCompanions(sid, nodes).includes(node);
  }

  private membersOn(sid: string, node: string): number {
    const group = this.groupOf(sid);
    if (group.length < 2) return 0;
    return group.filter((one) => {
      const seat = this.view.seats.get(one);
      return seat && (seat.target ?? seat.node) === node;
    }).length;
  }
}
