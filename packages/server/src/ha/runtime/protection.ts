/**
 * Reconciles this node's guard process and its keys in etcd with the HA config. Each round derives the
 * desired state again, so the node converges after a disarm, a config restore, a leave, a join or an upgrade.
 *
 * The guard runs while the cluster has HA guests. Even a node that runs none of them needs it, because the
 * guard's heartbeat process measures how long the other nodes have been silent. On such a node, the guard
 * never kills or resets anything.
 *
 * The simulator runs this class too. guard-host.ts connects it to a real node.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { messageOf, RyokanError, textOf } from '@ryokan/api/errors.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import type { Fences } from '../../cluster/fencing/fences.ts';
import type { GuardStatus } from '../../cluster/fencing/guard.ts';
import type { PeerLiveness } from '../../cluster/fencing/peer-liveness.ts';
import { recordUnexpected } from '../../host/unexpected-errors.ts';

const pollIntervalMs = 1000;

/** The node that `Protection` acts on. */
export interface GuardHost {
  readonly node: string;
  isClustered(): boolean;
  hasLostQuorum(): boolean;
  /** Returns the VMIDs that the guard must cover. The list is empty if this node needs no guard. */
  haGuests(): readonly number[];
  isRunning(vmid: number): boolean;
  isOwner(vmid: number): boolean;
  /** Begins a new epoch of a local guest. Returns false if it was taken over or there is no quorum. */
  beginEpoch(vmid: number): Promise<boolean>;
  isGuardRunning(): boolean;
  /** Returns whether the running guard has a different revision than this build's. */
  isGuardOutdated(): boolean;
  canStartGuard(): Promise<boolean>;
  /** Returns whether an administrator has fenced this node since it booted. */
  wasFenced(): boolean;
  /** Returns whether a task on this node holds the lock of an HA guest, even of one that another node owns by now. */
  hasGuestTask(): boolean;
  /** Rejects with RyokanError if the node cannot run a guard. */
  startGuard(): Promise<void>;
  /** Passes the current etcd endpoints and rules to the heartbeat process. A standalone node has none. */
  updateEndpoints(): Promise<void>;
  setGuests(vmids: readonly number[]): Promise<void>;
  guardStatus(): Promise<GuardStatus | undefined>;
  /** Returns false if the guard has to keep running. See `Heartbeat.end` for the modes. */
  endGuard(mode: 'fenced' | 'open'): Promise<boolean>;
  warn(reason: string): void;
}

export interface ProtectionParts {
  readonly host: GuardHost;
  readonly fences: Fences;
  readonly liveness: Pick<PeerLiveness, 'fences' | 'guarded' | 'resignationOf'>;
  /** Returns whether HA is being disarmed or the node is shutting down. A release lasts only that long. */
  readonly isSuspended: () => boolean;
}

export class Protection {
  private status: GuardStatus | undefined;
  private isReleased = false;
  private problem = '';
  private missing: AnyText | undefined;
  private closed = false;
  private working: Promise<void> = Promise.resolve();

  constructor(private readonly parts: ProtectionParts) {}

  open(): void {
    void this.run();
  }

  /** Stops the polling loop. The guard process keeps running without the daemon. */
  close(): void {
    this.closed = true;
  }

  /** Whether the node is protected, so that HA guests may run here. */
  get isHeld(): boolean {
    return this.status?.phase === 'alive';
  }

  /** Status of the guard, up to one second old. Undefined if no guard is running. */
  get guard(): GuardStatus | undefined {
    return this.status;
  }

  /** Reason why HA guests cannot run on this node. */
  get blockingReason(): AnyText | undefined {
    return this.missing;
  }

  async hold(): Promise<boolean> {
    this.isReleased = false;
    if (!this.isHeld) await this.reconcile();
    return this.isHeld;
  }

  /**
   * Stops the guard for a disarm or a shutdown, and does nothing at other times. If `keepGuestsRunning` is
   * true, HA guests keep running without the guard, and no other node may take them over. Returns false if the
   * guard has to keep running for now.
   */
  async release(keepGuestsRunning: boolean): Promise<boolean> {
    if (!this.parts.isSuspended()) return true;
    this.isReleased = true;
    return this.exclusively(() => this.end(keepGuestsRunning ? 'open' : 'fenced'));
  }

  /** Runs one round. Never rejects. */
  async reconcile(): Promise<void> {
    await this.exclusively(() => this.round());
  }

  private async run(): Promise<void> {
    while (!this.closed) {
      await this.reconcile();
      await sleep(pollIntervalMs, undefined, { ref: false });
    }
  }

  /** Runs `work` after all earlier work. Reports a failure and returns false for it. */
  private exclusively(work: () => Promise<void>): Promise<boolean> {
    const next = this.working.then(work).then(
      () => true,
      (error: unknown) => {
        this.reportError(error);
        return false;
      },
    );
    this.working = next.then(() => {});
    return next;
  }

  private reportError(error: unknown): void {
    if (!(error instanceof RyokanError)) return recordUnexpected(error, 'the protection of HA guests');
    this.missing = textOf(error);
    const text = messageOf(error);
    if (text !== this.problem) this.parts.host.warn(text);
    this.problem = text;
  }

  private async round(): Promise<void> {
    const { host, isSuspended } = this.parts;
    if (!isSuspended()) this.isReleased = false;
    const guests = host.haGuests();
    this.status = await host.guardStatus();
    if (host.isGuardRunning()) {
      if (guests.length === 0) await this.retire();
      // A task can begin while the watchdog is checked, so the need is checked again.
      else if (this.needsNewGuard() && (await host.canStartGuard()) && this.needsNewGuard())
        await this.end('open');
    }
    if (!host.isGuardRunning() || this.status?.phase === 'waiting') await this.withdrawFalseKeys(guests);
    if (guests.length > 0 && (host.isGuardRunning() || !this.isReleased)) {
      if (!host.isGuardRunning()) await this.start();
      // Sent in every round, because the guard adds guests to its list by itself when it detects a fence.
      await host.setGuests(guests);
      // The deadline depends on the guests.
      await host.updateEndpoints();
      this.status = await host.guardStatus();
      this.problem = this.status?.problem || this.problem;
    }
    this.missing =
      this.status?.phase === 'stopping'
        ? msg`[ha.isStopping] The node has begun to shut down without a quorum. Reboot it`
        : undefined;
  }

  private needsNewGuard(): boolean {
    const { host, liveness } = this.parts;
    if (this.status?.phase !== 'resigned') return this.isHeld && host.isGuardOutdated();
    // A start that hung on the disk may have begun its epoch before the guest was released. No guard may admit it.
    return liveness.resignationOf(host.node)?.hasRecovered === true && !host.hasGuestTask();
  }

  private async start(): Promise<void> {
    const { host, fences } = this.parts;
    try {
      // A new guard would know nothing of the fence, and admit guests.
      if (host.wasFenced())
        throw new RyokanError(
          'state',
          msg`[ha.staysFenced] an administrator has fenced node '${host.node}'. Reboot it to use it for HA guests again`,
        );
      await host.updateEndpoints();
      await host.startGuard();
    } catch (error) {
      if (!host.isGuardRunning()) await fences.recordEnd(host.node);
      throw error;
    }
  }

  /**
   * Stops a guard that is no longer needed. In a cluster, the guard keeps its guests until etcd has confirmed
   * the end, because the other nodes rely on it for as long as they see its keys.
   */
  private async retire(): Promise<void> {
    const { host } = this.parts;
    if (host.isClustered()) await host.updateEndpoints();
    else {
      // The node has left. If its former cluster is still reachable, tell it not to take over the guests.
      // Otherwise remove the endpoints, which lets the guard end without a confirmation.
      await host.setGuests([]);
      if (!(await host.endGuard('open'))) await host.updateEndpoints();
    }
    await this.end('open');
  }

  /**
   * Deletes the keys that an earlier guard of this node left in etcd, once they promise something that no
   * guard enforces. They are kept while they are true, so that the guests of a node that cannot start a guard
   * are still recovered elsewhere.
   */
  private async withdrawFalseKeys(guests: readonly number[]): Promise<void> {
    const { host, fences, liveness } = this.parts;
    if (!host.isClustered() || !fences.hasKeys(host.node)) return;
    // While the request times out, the watchdog of a dead guard would fire before a new one adopts its frozen guests.
    if (host.hasLostQuorum()) return;
    if (guests.length > 0) {
      const running = [...liveness.guarded(host.node)].filter((vmid) => host.isRunning(vmid));
      // If a running guest belongs to another node, the fence stays and makes the guard kill that guest.
      if (running.length === 0 || !running.every((vmid) => host.isOwner(vmid))) return;
      // A takeover that has already confirmed the fence fails on the new epoch.
      if (liveness.fences.has(host.node))
        for (const vmid of running) if (!(await host.beginEpoch(vmid))) return;
    }
    await fences.withdraw(host.node);
  }

  private async end(mode: 'fenced' | 'open'): Promise<void> {
    if (!(await this.parts.host.endGuard(mode)))
      throw new RyokanError('state', msg`[ha.guardStays] the guard of this node's HA guests cannot end now`);
    this.status = undefined;
  }
}
