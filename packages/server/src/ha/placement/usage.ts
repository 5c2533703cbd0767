/**
 * Tracks node utilization for placement decisions. A service counts toward a node as soon as it is assigned
 * there, so the guests of a failed node are spread across all remaining nodes.
 */
import type { Scheduling } from '../configuration.ts';
import type { Amount, Load } from './load.ts';

export class Usage {
  private readonly counts = new Map<string, number>();
  private readonly amounts = new Map<string, { cpu: number; memory: number }>();

  constructor(
    private readonly mode: Scheduling['mode'],
    private readonly load: Load,
  ) {
    if (mode === 'basic') return;
    for (const [name, { used }] of load.nodes)
      this.amounts.set(name, mode === 'dynamic' && used ? { ...used } : { cpu: 0, memory: 0 });
  }

  /**
   * Adds the load of running guests that are not under HA. The caller adds the HA `services` itself with
   * `add`. Nodes with a measured load are skipped, because the measurement already includes their guests.
   */
  addUnmanagedGuests(services: { has(sid: string): boolean }): void {
    for (const [sid, guest] of this.load.guests)
      if (guest.running && !services.has(sid) && !this.isMeasured(guest.node)) this.add(sid, guest.node);
  }

  /** Counts a service that is running or about to run on a node. */
  add(sid: string, node: string): void {
    this.counts.set(node, (this.counts.get(node) ?? 0) + 1);
    const guest = this.load.guests.get(sid);
    if (guest?.running && guest.node === node && this.isMeasured(node)) return;
    this.change(node, this.weightOf(sid), 1);
  }

  remove(sid: string, node: string): void {
    this.counts.set(node, (this.counts.get(node) ?? 0) - 1);
    const guest = this.load.guests.get(sid);
    if (guest?.running && guest.node === node && this.isMeasured(node)) return;
    this.change(node, this.weightOf(sid), -1);
  }

  /** Returns the best of the given nodes for a service. Ties are broken by node name. */
  best(sid: string, nodes: readonly string[]): string | undefined {
    const cost = this.mode === 'basic' ? this.countOn : (node: string) => this.costOf(sid, node);
    let best: { readonly node: string; readonly cost: number } | undefined;
    for (const node of [...nodes].sort()) {
      const nodeCost = cost(node);
      if (!best || nodeCost < best.cost - 1e-9) best = { node, cost: nodeCost };
    }
    return best?.node;
  }

  /** Returns a node's CPU and memory utilization, where 1 means full. */
  fill(node: string): Amount {
    return this.shareOf(this.amounts.get(node) ?? { cpu: 0, memory: 0 }, node);
  }

  /** Returns by how much an amount changes the `fill` of a node. */
  shareOf({ cpu, memory }: Amount, node: string): Amount {
    const size = this.load.nodes.get(node)?.size;
    if (!size || !this.amounts.has(node)) return { cpu: 0, memory: 0 };
    return { cpu: cpu / Math.max(size.cpu, 1), memory: memory / Math.max(size.memory, 1) };
  }

  get nodes(): readonly string[] {
    return [...this.load.nodes.keys()];
  }

  /** Updates the usage as if a running service had moved. */
  shift(sid: string, from: string, to: string): void {
    this.change(from, this.weightOf(sid), -1);
    this.change(to, this.weightOf(sid), 1);
  }

  weightOf(sid: string): Amount {
    const guest = this.load.guests.get(sid);
    if (!guest) return { cpu: 0, memory: 0 };
    return this.mode === 'dynamic' && guest.used ? guest.used : guest.size;
  }

  private readonly countOn = (node: string): number => this.counts.get(node) ?? 0;

  private isMeasured(node: string): boolean {
    return this.mode === 'dynamic' && this.load.nodes.get(node)?.used !== undefined;
  }

  private change(node: string, { cpu, memory }: Amount, sign: 1 | -1): void {
    const amount = this.amounts.get(node);
    if (!amount) return;
    amount.cpu += sign * cpu;
    amount.memory += sign * memory;
  }

  /**
   * Returns the cost of running the service on the node. The utilization of the busiest node has the highest
   * weight. If one node is overloaded regardless of the choice, the mean utilization decides between the
   * candidates. Memory weighs more than CPU, because memory cannot be time-shared.
   */
  private costOf(sid: string, node: string): number {
    const weight = this.weightOf(sid);
    this.change(node, weight, 1);
    const fills = this.nodes.map((name) => this.fill(name));
    this.change(node, weight, -1);
    const memory = fills.map((fill) => fill.memory);
    const cpu = fills.map((fill) => fill.cpu);
    return 8 * Math.max(...memory) + 4 * rootMeanSquare(memory) + 2 * Math.max(...cpu) + rootMeanSquare(cpu);
  }
}

/** For plans that also move guests without HA. The mode `basic` only counts guests, so the measured load replaces it. */
export function usageOfAllGuests(mode: Scheduling['mode'], load: Load): Usage {
  const usage = new Usage(mode === 'static' ? 'static' : 'dynamic', load);
  usage.addUnmanagedGuests(new Set());
  return usage;
}

const rootMeanSquare = (values: readonly number[]): number =>
  Math.sqrt(values.reduce((sum, value) => sum + value ** 2, 0) / Math.max(values.length, 1));
