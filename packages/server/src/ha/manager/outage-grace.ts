/**
 * Delays recoveries after an outage of the whole cluster. Nodes return from a power or switch failure at different
 * times, so a node that is still missing is more likely late than dead. Starting its guests from their replicas
 * would discard the writes since the last replication.
 *
 * Every node keeps this state, because any of them may become the manager. It only postpones recoveries, so fencing
 * does not depend on it. The fences themselves wait too (cluster/fencing/fence-grace.ts).
 */
import type { ManagerEnv } from '../env.ts';

/** A shorter loss of the quorum is an etcd election, which the failure of a single node causes too. */
const minOutageSeconds = 8;
const defaultColdStartWaitSeconds = 300;

export class OutageGrace {
  /** A daemon that starts cannot know how long the quorum has been lost. */
  private lostSince: number | undefined = Number.NEGATIVE_INFINITY;
  private returned = { time: 0, date: 0 };
  /** Nodes that have not responded since the quorum returned. */
  private awaited = new Set<string>();

  constructor(
    private readonly env: ManagerEnv,
    private readonly graceSeconds: number,
  ) {}

  /** Must be called in every round, with or without the manager lock. */
  observe(): void {
    const { env } = this;
    if (!env.hasQuorum()) {
      this.lostSince ??= env.now();
      return;
    }
    if (this.lostSince !== undefined && env.now() - this.lostSince >= minOutageSeconds) {
      this.returned = { time: env.now(), date: env.date() };
      this.awaited = new Set(env.nodes().map(({ name }) => name));
    }
    this.lostSince = undefined;
    if (this.awaited.size === 0) return;
    // `online` is not enough: the last heartbeat before the outage looks new to a daemon that has just read it.
    for (const { name, online, isConnected = true } of env.nodes())
      if (online && isConnected) this.awaited.delete(name);
  }

  /** Stops waiting, at the user's request. */
  end(): void {
    this.awaited.clear();
    this.env.endFenceGrace?.();
  }

  /** Returns the date until which the service waits for `node`, or undefined if it may be recovered now. */
  waitsUntil(sid: string, node: string): number | undefined {
    const { env } = this;
    const fenceGrace = env.isFenced(node) ? 0 : (env.fenceGrace?.() ?? 0);
    return this.awaitsUntil(sid, node) ?? (fenceGrace > 0 ? env.date() + fenceGrace : undefined);
  }

  private awaitsUntil(sid: string, node: string): number | undefined {
    const { env, graceSeconds, returned } = this;
    if (!this.awaited.has(node)) return undefined;
    const isReplicated = env.nodes().some(({ name }) => env.replicaAge?.(sid, name) !== undefined);
    const { coldStartWait = defaultColdStartWaitSeconds } = env.configuration();
    const seconds = isReplicated ? Math.max(graceSeconds, coldStartWait) : graceSeconds;
    return env.now() - returned.time < seconds ? returned.date + seconds : undefined;
  }
}
