/**
 * The interface between the HA manager and agents and the outside world. They access nothing else.
 * `ha/runtime/cluster-env.ts` implements it for production on top of the cluster and the guard process, and
 * `simulator/` implements it with a fake clock.
 *
 * A round is one call of `Manager.round()` and `Agent.round()`. `HaLoop` (ha/runtime/loop.ts) runs a round
 * once per second on every node.
 *
 * Synchronous methods return immediately from local state. Asynchronous methods are transactions on the
 * cluster store. They return `false` if the transaction was rejected or could not be sent, in which case
 * nothing changed and the next round retries. A lost response also yields `false`, so every transaction must
 * be safe to repeat.
 */
import type { AnyText } from '@ryokan/api/text.ts';
import type { ResignationCause } from '../cluster/fencing/keys.ts';
import type { Configuration } from './configuration.ts';
import type { Load } from './placement/load.ts';
import type { AgentStatus, ManagerStatus, NodeReadiness } from './status.ts';

export interface NodeFailure {
  readonly node: string;
  /** The failed node's services, each with its new node, or undefined if it has not been taken over yet. */
  readonly services: ReadonlyMap<Sid, string | undefined>;
  /** Set if the node still sends heartbeats, and may run some of its guests. */
  readonly resignation?: ResignationCause | undefined;
}

/** Service ID, such as `vm:100` or `ct:101`. */
export type Sid = string;

export interface Env extends ManagerEnv, AgentEnv {}

/** The part of the environment that both the manager and the agent use. */
export interface CommonEnv {
  /** Name of the local node. */
  readonly node: string;
  /**
   * Returns seconds on a monotonic clock that includes time spent suspended. Values from different nodes are
   * not comparable.
   */
  now(): number;
  /** Returns seconds since the epoch, for human-readable timestamps. */
  date(): number;
  /**
   * Returns whether this node is part of the quorum. The value may be a few seconds old, so it is never
   * sufficient for starting a guest.
   */
  hasQuorum(): boolean;
  /**
   * Returns the manager's last status and the revision to compare on the next write. Returns undefined if HA
   * has never been used.
   */
  managerStatus(): Revised<ManagerStatus> | undefined;
  /** Returns the last status written by a node's agent. */
  agentStatus(node: string): AgentStatus | undefined;
  /**
   * Returns the resources, rules and datacenter options, as parsed by `readConfiguration`. Returns the same
   * object until something changes.
   */
  configuration(): Configuration;
  /**
   * Returns why the guest's own node cannot start it at present, such as an untested watchdog or a storage
   * that is not active yet. Simulated nodes have no such obstacles.
   */
  startObstacle?(sid: Sid): AnyText | undefined;
  /** Returns why this node must not start the service yet. Unlike an obstacle, it is not a reason to move the service. */
  startHold?(sid: Sid): AnyText | undefined;
  /** Returns whether a standby mark keeps the guest from starting on any node. It can still stop and move. */
  hasStandbyMark?(sid: Sid): boolean;
  /** Returns whether only a storage can reject the writes that a failed node has queued for the guest. */
  reliesOnStorageFence?(sid: Sid): boolean;
  /** Returns why a node that is online starts no HA guest any more. Undefined for a node that works. */
  resignationOf?(node: string): ResignationCause | undefined;
  log(level: 'info' | 'warning' | 'error', text: string): void;
}

export interface Revised<T> {
  readonly value: T;
  readonly revision: number;
}

export interface ManagerEnv extends CommonEnv {
  /** Returns all cluster nodes. `online` is true if this node sees their heartbeats. */
  nodes(): readonly NodeLiveness[];
  /**
   * Acquires or renews the manager lock. Only one node holds it at a time, but only the transactions below
   * rely on that.
   */
  holdManagerLock(): Promise<boolean>;
  releaseManagerLock(): Promise<void>;
  /**
   * Returns true if there is proof that the node runs no HA guest and cannot start any until it sends
   * heartbeats again. The only proofs are a storage fence and the expired timeout of a tested watchdog. A
   * node that left cleanly (see `releaseProtection`) counts as fenced immediately. A lack of response alone
   * is not proof. Calling this method may initiate a storage fence.
   */
  isFenced(node: string): boolean;
  /** Returns whether a node that has resigned has proven of this one guest what a fence proves of all. */
  isReleased?(sid: Sid, node: string): boolean;
  /** Returns whether the node was fenced by its own clean shutdown, which replicates its guests a last time. */
  hasLeftCleanly(node: string): boolean;
  /** Returns whether the guard of a node covers the guest. Otherwise `takeOver` refuses to recover it. */
  isGuardedOn(sid: Sid, node: string): boolean;
  /** Returns whether this node is the only voter and has no network. See cluster/fencing/uplinks.ts. */
  isCutOff?(): boolean;
  /** Returns whether the heartbeats show that the node took part after the last outage of the cluster. */
  hasReturned?(node: string): boolean;
  /** Returns the seconds for which no node is fenced, after an outage of the cluster. */
  fenceGrace?(): number;
  endFenceGrace?(): void;
  /** Returns the pending lines of `ha/crm_commands`, oldest first. */
  commands(): readonly string[];
  /**
   * Atomically writes the status and removes the first `handledCommands` lines from the queue. Fails unless
   * this node still holds the manager lock and the status is still at `revision` (0 if there is no status
   * yet).
   */
  writeManagerStatus(status: ManagerStatus, revision: number, handledCommands: number): Promise<boolean>;
  /**
   * Atomically moves a guest's config from a fenced node to another node and increments the guest's epoch.
   * Fails unless the guest still belongs to `from`, its epoch is still `epoch`, and `from` is still fenced or
   * has released the guest. The lock of a task that died with the node is cleared if that is safe (failover-locks.ts).
   */
  takeOver(move: Move): Promise<boolean>;
  /**
   * Like `takeOver`, but needs no fence. The caller must know that the guest has not run in `epoch`. A start
   * that `from` attempts afterward fails in its own transaction.
   */
  reassign(move: Move): Promise<boolean>;
  /**
   * Sends a notification about a failed node. Called once per failure, unless the manager role moves to
   * another node at the same time.
   */
  reportFailure(failure: NodeFailure): void;
  /**
   * Returns the guest's epoch, which increases with every start and change of owner. It is 0 if the guest has
   * never been started under HA.
   */
  epoch(sid: Sid): number;
  /** Returns the size and load of all nodes and guests, including guests that are not under HA. */
  load(): Load;
  /**
   * Returns why a node cannot run a guest, such as a missing storage, bridge or device, or undefined if no
   * reason is known. It is called before a guest is assigned to a node and must not block, so it uses only
   * the config and what the nodes have already reported.
   */
  blockingReason(sid: Sid, node: string): AnyText | undefined;
  /** Returns the age in seconds of the guest's replica on a node, or undefined if it has none there. */
  replicaAge?(sid: Sid, node: string): number | undefined;
}

export interface Move {
  readonly sid: Sid;
  readonly from: string;
  readonly to: string;
  readonly epoch: number;
  /** True if `epoch` began with a move by HA. See `TakeOver` in cluster/fencing/fences.ts. */
  readonly isArrival?: boolean;
}

export interface NodeLiveness {
  readonly name: string;
  readonly online: boolean;
  /** True if the node's agent is not running. Its guard may still send heartbeats. */
  readonly isAgentDown?: boolean;
  readonly hasResigned?: boolean;
  /** False if the node's daemon does not respond to this node. */
  readonly isConnected?: boolean;
}

export interface AgentEnv extends CommonEnv {
  /** Writes this node's status (`nodes/<node>/lrm_status`). */
  writeAgentStatus(status: AgentStatus): Promise<boolean>;
  /** Returns what this node offers to HA guests. Simulated nodes have nothing to report. */
  readiness?(): NodeReadiness;
  /**
   * Places or keeps the node under the guard and its watchdog. Returns true as long as the node's heartbeats
   * get through, and only then may HA guests start. From then on, the guard kills those guests if heartbeats
   * fail, without involving the agent.
   */
  holdProtection(): Promise<boolean>;
  /**
   * Returns whether all nodes can see that this node's guard covers the guest. Other nodes may take over only
   * guests that are covered. A guest that is started before it is covered would not be recovered if its node
   * failed.
   */
  isGuarded(sid: Sid): boolean;
  /**
   * Releases the protection cleanly. Does nothing if the node is not protected.
   *
   * Pass true for `keepGuestsRunning` if HA is disarmed or only the daemon is restarting. HA guests then keep
   * running without a guard. Until the node is protected again, it never counts as fenced, however long it is
   * silent.
   *
   * Pass false if no HA guest runs on this node. `isFenced` is then immediately true for this node.
   *
   * Returns false if the guard has to keep running because the cluster has not confirmed the release.
   */
  releaseProtection(keepGuestsRunning: boolean): Promise<boolean>;
  /** Returns the pending shutdown or restart of this node or its daemon, or undefined in normal operation. */
  ending(): Ending | undefined;
  /**
   * Returns whether the guest has a process on this node. A guest that is starting or stopping counts as
   * running.
   */
  isRunning(sid: Sid): boolean;
  /**
   * Returns whether another operation, such as a backup, has locked the guest. No action is possible until
   * the lock is gone. If a backup shut the guest down, it also restarts it.
   */
  isLocked(sid: Sid): boolean;
  /** Returns the guest's epoch. See `ManagerEnv`. */
  epoch(sid: Sid): number;
  /**
   * Starts an action on a local guest and returns immediately. `outcome` reports the result. Each guest has
   * at most one action at a time, except that a stop may overlap an earlier stop, in which case the shorter
   * timeout applies.
   * - start: First commits a transaction that increments the epoch, provided that the guest belongs to this
   *   node, has the given epoch, and the node is protected. The guest starts only if the transaction
   *   succeeds. Otherwise the outcome is 'stale'. The start is aborted if the guest has no process after
   *   `timeout` seconds.
   * - stop: Shuts down cleanly, then by force after `timeout` seconds. If `timeout` is undefined, the guest's
   *   own setting applies.
   * - migrate: Migrates live if the guest is running and `online` is set, and otherwise stops and moves it.
   *   The target resumes the guest under a new epoch, and only while the target itself is protected.
   */
  begin(work: Work): void;
  /**
   * Returns the outcome of the last action with this ID, or undefined if it is unknown, for example after a
   * daemon restart.
   */
  outcome(id: string): Outcome | undefined;
}

/**
 * Kind of pending shutdown:
 * - daemon: Only the daemon restarts, and guests keep running.
 * - reboot, poweroff: The node shuts down. It waits for the agent's `isDone()` before stopping its other
 *   guests.
 * - cluster: All nodes shut down. The services are frozen, and the node stops them with its other guests.
 * - failover: The node shuts down and has given up migrating its guests. It stops them for other nodes to start.
 */
export type Ending = 'daemon' | 'reboot' | 'poweroff' | 'cluster' | 'failover';

export type Work = { readonly id: string; readonly sid: Sid; readonly epoch: number } & (
  | { readonly kind: 'start'; readonly timeout: number }
  /** With `isFence`, the guest does not run here, and its old instance on a failed node is locked out of the disks. */
  | { readonly kind: 'stop'; readonly timeout?: number; readonly isFence?: boolean }
  | { readonly kind: 'migrate'; readonly target: string; readonly online: boolean }
);

/**
 * Result of an action. 'stale' means that nothing was done, because the guest's node or epoch had changed.
 */
export type Outcome = 'running' | 'done' | 'failed' | 'stale';
