/**
 * Delays recoveries after an outage of the whole cluster. Nodes return from a power or switch failure at different
 * times, so a node that is still missing is more likely late than dead. Starting its guests from their replicas
 * would discard the writes since the last replication. For that reason, a replicated guest also waits for a node that
 * has failed alone.
 *
 * Every node watches for outages, because any of them may become the manager. The manager stores how long it has
 * waited, so that its successor neither starts over nor forgets a "recover now". The wait only postpones recoveries,
 * so fencing does not depend on it. The fences themselves wait too (cluster/fencing/fence-grace.ts).
 */
import { defaultReplicaWaitSeconds } from '../configuration.ts';
import type { ManagerEnv } from '../env.ts';
import type { ManagerStatus } from '../status.ts';

/** A shorter loss of the quorum is an etcd election, which the failure of a single node causes too. */
const minOutageSeconds = 8;
const defaultColdStartWaitSeconds = 300;
/** An older status means that the cluster was down again, so the missing nodes get their full time again. */
const maxHandoverSeconds = 45;
/** The stored time is rounded down to this step, or the status would be written in every round. */
const storedStepSeconds = 10;
/** For this long after an outage, a heartbeat that was sent before it may still look current. */
const staleBeatSeconds = 10;
/** Longer than any wait. */
const endedSeconds = 1e9;

/** The start of a wait, in terms of `env.now()` and `env.date()`. */
interface WaitStart {
  readonly time: number;
  readonly date: number;
}

export class OutageGrace {
  /** A daemon that starts cannot know how long the quorum has been lost. */
  private lostSince: number | undefined = Number.NEGATIVE_INFINITY;
  /** Nodes that have not responded since the quorum returned, each with the start of its wait. */
  private readonly awaited = new Map<string, WaitStart>();
  /** Nodes that are offline for any reason. */
  private readonly offline = new Map<string, WaitStart>();
  /** Services that a resigned node has released. Each has its own wait, because it may have run long after the resignation. */
  private readonly released = new Map<string, { readonly node: string; start: WaitStart }>();
  private outageEndedAt = Number.NEGATIVE_INFINITY;
  private hadFenceGrace = false;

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
    const nodes = env.nodes();
    const restartWaits = (applies: (node: string) => boolean) => {
      this.outageEndedAt = env.now();
      for (const { name } of nodes) if (applies(name)) this.setWaited(name, 0);
    };
    if (this.lostSince !== undefined && env.now() - this.lostSince >= minOutageSeconds)
      restartWaits(() => true);
    this.lostSince = undefined;
    if (env.isCutOff?.()) restartWaits((node) => !this.isEnded(node));
    // On a slow CPU, the quorum probe waits so long that it can miss an outage. The heartbeats have fixed timers.
    const hasFenceGrace = (env.fenceGrace?.() ?? 0) > 0;
    if (hasFenceGrace && !this.hadFenceGrace) restartWaits((node) => !this.awaited.has(node));
    this.hadFenceGrace = hasFenceGrace;
    for (const { name, online } of nodes)
      if (online) this.offline.delete(name);
      else if (!this.offline.has(name)) this.offline.set(name, this.startedAgo(0));
    for (const [sid, { node }] of this.released) {
      const isTakenBack = !this.offline.has(node) && !env.isReleased?.(sid, node);
      if (isTakenBack || env.configuration().services.get(sid)?.node !== node) this.released.delete(sid);
    }
    this.forgetReturnedNodes();
  }

  /** Continues the waits of the previous manager. */
  resume({ timestamp, waited_seconds = {} }: ManagerStatus): void {
    const isHandover = Math.abs(this.env.date() - timestamp) <= maxHandoverSeconds;
    for (const [node, seconds] of Object.entries(waited_seconds))
      if (isHandover || !this.awaited.has(node)) this.setWaited(node, seconds);
    this.forgetReturnedNodes();
  }

  /** Stores durations instead of dates, because clocks are often corrected just after a power failure. */
  toStatus(): Pick<ManagerStatus, 'waited_seconds'> {
    const waited = [...this.awaited].map(([node, { time }]) => {
      const steps = Math.floor((this.env.now() - time) / storedStepSeconds);
      return [node, steps * storedStepSeconds] as const;
    });
    return waited.length === 0 ? {} : { waited_seconds: Object.fromEntries(waited) };
  }

  private setWaited(node: string, seconds: number): void {
    this.awaited.set(node, this.startedAgo(seconds));
  }

  private startedAgo(seconds: number): WaitStart {
    return { time: this.env.now() - seconds, date: this.env.date() - seconds };
  }

  private waitedSeconds(start: WaitStart | undefined): number {
    return start ? this.env.now() - start.time : 0;
  }

  private forgetReturnedNodes(): void {
    if (this.awaited.size === 0) return;
    // `online` is not enough: the last heartbeat before the outage looks new to a daemon that has just read it.
    const missing = this.env.nodes().filter(({ online, isConnected = true }) => !online || !isConnected);
    // The outage may have been this node's alone, and the missing node may have failed just after it.
    const trustsBeats = this.env.now() - this.outageEndedAt >= staleBeatSeconds;
    for (const node of this.awaited.keys())
      if (!missing.some(({ name }) => name === node) || (trustsBeats && this.env.hasReturned?.(node)))
        this.awaited.delete(node);
  }

  /** Stops waiting, at the user's request. */
  end(): void {
    for (const node of this.awaited.keys()) this.setWaited(node, endedSeconds);
    for (const node of this.offline.keys()) this.offline.set(node, this.startedAgo(endedSeconds));
    for (const release of this.released.values()) release.start = this.startedAgo(endedSeconds);
    this.env.endFenceGrace?.();
  }

  /** Returns the date until which the service waits for `node`, or undefined if it may be recovered now. */
  waitsUntil(sid: string, node: string): number | undefined {
    const { env, graceSeconds } = this;
    const isReplicated = this.isReplicated(sid);
    const { coldStartWait = defaultColdStartWaitSeconds, replicaWait = defaultReplicaWaitSeconds } =
      env.configuration();
    const losesWrites = isReplicated && !env.hasLeftCleanly(node);
    const ends = [
      this.endOf(this.awaited.get(node), isReplicated ? Math.max(graceSeconds, coldStartWait) : graceSeconds),
      losesWrites && !this.isEnded(node) ? this.endOf(this.lossOf(sid, node), replicaWait) : undefined,
    ].filter((date) => date !== undefined);
    if (ends.length > 0) return Math.max(...ends);
    return env.isReleased?.(sid, node) ? undefined : this.fenceWaitsUntil(node);
  }

  /** Returns the date until which the fence of `node` is postponed, or undefined if it is not. */
  fenceWaitsUntil(node: string): number | undefined {
    const { env } = this;
    const seconds = env.isFenced(node) ? 0 : (env.fenceGrace?.() ?? 0);
    return seconds > 0 ? env.date() + seconds : undefined;
  }

  isReplicated(sid: string): boolean {
    return this.env.nodes().some(({ name }) => this.env.replicaAge?.(sid, name) !== undefined);
  }

  /** Returns since when the service has been without its node. */
  private lossOf(sid: string, node: string): WaitStart | undefined {
    if (!this.released.has(sid) && this.env.isReleased?.(sid, node))
      this.released.set(sid, { node, start: this.startedAgo(0) });
    return this.released.get(sid)?.start ?? this.offline.get(node);
  }

  private isEnded(node: string): boolean {
    return this.waitedSeconds(this.awaited.get(node)) >= endedSeconds;
  }

  private endOf(start: WaitStart | undefined, seconds: number): number | undefined {
    return start && this.waitedSeconds(start) < seconds ? start.date + seconds : undefined;
  }
}
