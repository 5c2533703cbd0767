/**
 * How the manager and the node agents of high availability see the world. In production `ha/runtime/cluster-env.ts` implements it on the
 * cluster and the guard process, in the simulator `simulator/` on a fake clock. Manager and agent touch nothing else.
 *
 * A round is one call of `Manager.round()` and `Agent.round()` on every node, once a second; `HaRounds` (ha/runtime/loop.ts) makes them.
 * Everything without a promise answers at once from what the node knows locally. Promises stand for transactions of
 * the cluster's store: `false` means that the transaction was refused or could not be made, and that nothing was changed; the next round tries
 * again. An answer that was lost counts as false, so each of them may be repeated.
 */
import type { Configuration } from './configuration.ts';
import type { Load } from './placement/load.ts';
import type { NodeFailure } from './runtime/failure-report.ts';
import type { AgentStatus, ManagerStatus } from './status.ts';

/** Service ID: `vm:100`, `ct:101`. */
export type Sid = string;

export interface Env extends ManagerEnv, AgentEnv {}

/** What both of them use. */
export interface CommonEnv {
  /** Name of the node that this runs on. */
  readonly node: string;
  /** Seconds on a clock that only goes forward and that counts time asleep. Comparable on one node only. */
  now(): number;
  /** Seconds since the epoch, for people to read. */
  date(): number;
  /** Whether this node belongs to the majority at present. May be a few seconds old: never a reason to start a guest. */
  hasQuorum(): boolean;
  /** The manager's last status, with the revision to compare at the next write. Undefined: HA was never in use. */
  managerStatus(): Revised<ManagerStatus> | undefined;
  /** The last status that a node's agent has written. */
  agentStatus(node: string): AgentStatus | undefined;
  /** Resources, rules and options of the datacenter, read by `readConfiguration`. The same object as long as nothing has changed. */
  configuration(): Configuration;
  log(level: 'info' | 'warning' | 'error', text: string): void;
}

export interface Revised<T> {
  readonly value: T;
  readonly revision: number;
}

export interface ManagerEnv extends CommonEnv {
  /** All nodes of the cluster. `online`: its heartbeats arrive, seen from this node. */
  nodes(): readonly NodeSight[];
  /** Takes the manager's lock, or keeps it. One node has it at a time, but only the transactions below depend on that. */
  holdManagerLock(): Promise<boolean>;
  releaseManagerLock(): Promise<void>;
  /**
   * Proof that none of the HA guests runs on the node any more and that none can start there before it has written
   * heartbeats again. Only elapsed time under a tested watchdog, or a storage fence, proves it; a node that left in order
   * (`release` below) counts at once. Never true for lack of an answer. The call may begin a storage fence.
   */
  isFenced(node: string): boolean;
  /** Lines of `ha/crm_commands` that wait, the oldest first. */
  commands(): readonly string[];
  /**
   * One transaction: this node still has the manager's lock and the status still has `revision` (0: there is none yet);
   * writes the status and takes the first `handledCommands` lines off the queue.
   */
  writeManagerStatus(status: ManagerStatus, revision: number, handledCommands: number): Promise<boolean>;
  /**
   * Gives a guest of a fenced node to another one. One transaction: the guest still belongs to `from`, its epoch is still
   * `epoch`, `from` is still fenced; moves its document and raises the epoch. What had locked the guest has ended with its node.
   */
  takeOver(move: {
    readonly sid: Sid;
    readonly from: string;
    readonly to: string;
    readonly epoch: number;
  }): Promise<boolean>;
  /** Tells people that a node has failed. Not called twice for one failure, unless managers change in that moment. */
  reportFailure(failure: NodeFailure): void;
  /** The epoch of a guest: grows with each start and each change of owner. 0: never started under HA. */
  epoch(sid: Sid): number;
  /** Size and load of the nodes and of all guests, not only those under HA. */
  load(): Load;
  /**
   * Why a node cannot run a guest: a missing storage, bridge, device. Undefined: nothing is known against it. Asked before a
   * guest is given to a node, so it answers from documents and from what the nodes have reported, and never waits.
   */
  obstacle(sid: Sid, node: string): string | undefined;
}

export interface NodeSight {
  readonly name: string;
  readonly online: boolean;
}

export interface AgentEnv extends CommonEnv {
  /** Writes this node's status (`nodes/<node>/lrm_status`). */
  writeAgentStatus(status: AgentStatus): Promise<boolean>;
  /**
   * Brings the node under the guard and its watchdog, or keeps it there, and is true as long as its heartbeats arrive.
   * HA guests may start only then. Once true, the guard alone kills them when heartbeats fail; the agent need not notice.
   */
  holdProtection(): Promise<boolean>;
  /**
   * Whether all nodes can know that the guard of this one looks after the guest. Only then may they take it over, so that one started
   * sooner would be lost with its node.
   */
  isGuarded(sid: Sid): boolean;
  /**
   * Ends the protection in order; does nothing when there is none. `guestsStay`: HA guests go on running here without a guard, since HA is disarmed or
   * only the daemon restarts. The node does not count as fenced then, however long it is silent, until it has been protected
   * again. Without it no HA guest runs here, and `isFenced(this node)` is true at once.
   */
  releaseProtection(guestsStay: boolean): Promise<void>;
  /** What is about to happen to this node or its daemon; undefined in normal operation. */
  ending(): Ending | undefined;
  /** Whether the guest runs on this node, by the look of its processes. True for one that is being started or stopped. */
  isRunning(sid: Sid): boolean;
  /** Whether a backup has locked the guest: nothing can be done with it before the end, and one that was shut down for it is started again by it. */
  isBackedUp(sid: Sid): boolean;
  /** The epoch of a guest, see ManagerEnv. */
  epoch(sid: Sid): number;
  /**
   * Begins something with a guest of this node and returns at once; `outcome` tells how it ends. One thing at a time for each
   * guest, except that a stop may begin while an earlier stop runs: the shorter time then counts.
   * - start: one transaction first (the guest belongs to this node, has this epoch, this node is protected; raises the epoch),
   *   and only then the start. Without it the outcome is 'stale'.
   * - stop: shuts down in order, then by force after `timeout` seconds (undefined: the guest's own setting).
   * - migrate: live if the guest runs and `online` is set, else stopped and moved. The new node resumes it under a new epoch,
   *   and only while it is protected itself.
   */
  begin(work: Work): void;
  /** Of the last work with this ID. Undefined: unknown, such as after a restart of the daemon. */
  outcome(id: string): Outcome | undefined;
}

/**
 * - daemon: only the daemon restarts, and guests go on running;
 * - reboot, poweroff: the node shuts down. It waits for the agent's `isDone()` before it stops other guests.
 */
export type Ending = 'daemon' | 'reboot' | 'poweroff';

export type Work = { readonly id: string; readonly sid: Sid; readonly epoch: number } & (
  | { readonly kind: 'start' }
  | { readonly kind: 'stop'; readonly timeout?: number }
  | { readonly kind: 'migrate'; readonly target: string; readonly online: boolean }
);

/** 'stale': the guest belongs to another node or epoch by now, so nothing was done. */
export type Outcome = 'running' | 'done' | 'failed' | 'stale';
