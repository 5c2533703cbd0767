/**
 * Types of the status documents that the manager and agents write, `ha/manager_status` and
 * `nodes/<node>/lrm_status`. They use the JSON formats of Proxmox VE.
 */

import type { TextsByProperty } from '@ryokan/api/text.ts';
import type { FenceMethod } from '../cluster/fencing/guard.ts';
import type { ResignationCause } from '../cluster/fencing/keys.ts';
import { catalog } from '../config-store/catalog/catalog.ts';
import type { ConfigStore } from '../config-store/store.ts';

/** State that the user requested for a service. 'enabled' is a legacy alias for 'started'. */
export type RequestedState = 'started' | 'stopped' | 'disabled' | 'ignored';

export interface ServiceConfig {
  readonly sid: string;
  readonly state: RequestedState;
  /** Node that owns the guest, or undefined if the guest does not exist. */
  readonly node: string | undefined;
  /** Whether the service moves back to a preferred node when that node becomes available again. */
  readonly failback: boolean;
  /** Number of restart attempts on the same node after a failed start, before the service is relocated. */
  readonly maxRestart: number;
  /** Number of other nodes to try before the service enters the error state. */
  readonly maxRelocate: number;
  /** Whether the service may be moved to balance the load. */
  readonly autoRebalance: boolean;
  readonly group?: string;
  readonly comment?: string;
}

export type NodeState = 'online' | 'maintenance' | 'unknown' | 'fence' | 'gone';

/**
 * State of an HA service. The less obvious states are:
 * - queued: Configured but not yet processed by a manager. This state is displayed but never stored.
 * - request_start, request_start_balance: The service may be moved to a better node before it starts.
 * - fence: The service's node is being fenced.
 * - recovery: The service is waiting for a node that can run it.
 * - freeze: The service is left untouched while its node restarts or HA is disarmed.
 * - ignored, disabled: Displayed if the user configured this state. A disabled service is stopped.
 */
export type ServiceState =
  | 'queued'
  | 'stopped'
  | 'request_stop'
  | 'request_start'
  | 'request_start_balance'
  | 'started'
  | 'fence'
  | 'recovery'
  | 'migrate'
  | 'relocate'
  | 'freeze'
  | 'error'
  | 'ignored'
  | 'disabled';

export interface ServiceStatus {
  readonly state: ServiceState;
  readonly node: string;
  /**
   * ID of the current order, under which the agent reports its result. It changes with every state
   * transition.
   */
  readonly uid: string;
  /** Target node in the migrate and relocate states. */
  readonly target?: string;
  /** Stop timeout in seconds in the request_stop state. */
  readonly timeout?: number;
  /**
   * A user command that is deferred until the service is in the started or stopped state, such as
   * `['migrate', 'pve2']` or `['stop', '30']`.
   */
  readonly cmd?: readonly [
    command: 'migrate' | 'relocate' | 'stop',
    argument: string,
    moveAfterStop?: string,
  ];
  /** Set if the agent has reported the service as running. */
  readonly running?: 1;
  /** Nodes on which the service has failed to start since it last ran. */
  readonly failed_nodes?: readonly string[];
  /** Node that the service left for maintenance. The service returns there afterward. */
  readonly maintenance_node?: string;
  /** Ryokan extension. Target node of the move whose failure led to the current order. */
  readonly failed_target?: string;
  /** Ryokan extension. The epoch in which a recovery gave the stopped guest to its node. */
  readonly unstarted_epoch?: number;
  /** Ryokan extension. The epoch in which a move by HA brought the guest to its node, under that node's guard. */
  readonly arrival_epoch?: number;
  /** Ryokan extension. Set from a takeover until a start or a stop has locked the failed node out of the guest's disks. */
  readonly unfenced?: 1;
}

/**
 * Present while HA is disarmed and does not act on nodes or services. No watchdog is active on disarmed
 * nodes.
 */
export interface Disarm {
  /**
   * With 'freeze', services keep their current state. With 'ignore', users start and stop them as if there
   * were no HA.
   */
  readonly mode: 'freeze' | 'ignore';
  /**
   * 'disarming' lasts until all fencing, recovery and moves have finished and the agents have released their
   * protection.
   */
  readonly state: 'disarming' | 'disarmed';
  /** With 'ignore', services have no status, so their `maintenance_node` is kept here by service ID. */
  readonly maintenance_nodes?: Readonly<Record<string, string>>;
}

export interface ManagerStatus {
  readonly master_node: string;
  /** Seconds since the epoch. */
  readonly timestamp: number;
  readonly node_status: Readonly<Record<string, NodeState>>;
  readonly service_status: Readonly<Record<string, ServiceStatus>>;
  /** Maintenance requests from users, by node. */
  readonly node_request?: Readonly<Record<string, { readonly maintenance?: 1 }>>;
  readonly disarm?: Disarm;
  /** Ryokan extension. The date until which each service waits for its node. See manager/outage-grace.ts. */
  readonly waiting_until?: Readonly<Record<string, number>>;
  /** Ryokan extension. How long the managers have waited for each node that has been missing since an outage. */
  readonly waited_seconds?: Readonly<Record<string, number>>;
  /** Ryokan extension. The resignations that a manager has reported, by node. */
  readonly resigned?: Readonly<Record<string, ResignationCause>>;
}

/** Exit code with which an agent reports that it cannot fence the disks of a stopped service, and keeps trying. */
export const fencePendingCode = 3;

export type AgentState = 'wait_for_agent_lock' | 'active' | 'lost_agent_lock' | 'maintenance';

/**
 * How the agent handles its services:
 * - active: It follows the manager's orders.
 * - restart: It leaves the services running and asks the manager to freeze them.
 * - shutdown: It stops the services so that other nodes can take over.
 * - maintenance: It waits until the services have moved away.
 */
export type AgentMode = 'active' | 'restart' | 'shutdown' | 'maintenance';

export interface AgentStatus {
  readonly state: AgentState;
  readonly mode: AgentMode;
  readonly timestamp: number;
  /** Results by the `uid` of the order. An `exit_code` of 0 means success. */
  readonly results: Readonly<Record<string, AgentResult>>;
  /** Ryokan extension. */
  readonly readiness?: NodeReadiness;
  /** Ryokan extension. Set if the node goes down together with the whole cluster. */
  readonly cluster_shutdown?: 1;
}

/** What a node offers to HA guests. */
export interface NodeReadiness {
  /** Reason why the node cannot run any HA guest, such as an untested watchdog. */
  readonly problem?: string;
  readonly texts?: TextsByProperty;
  /** The running HA guests that cannot be frozen, by VMID. */
  readonly unfreezable?: Readonly<Record<string, FenceMethod>>;
  /** Set if a running HA guest has the method `hold`. The node resets if it has to give that guest up. */
  readonly hasGuestsOnNfs?: true;
  /** Additional failover time of this node's guests due to ext4's multiple-mount protection, in seconds by VMID. */
  readonly recoveryDelays?: Readonly<Record<string, number>>;
  /** Total memory in bytes. */
  readonly memory: number;
  readonly bridges: readonly string[];
  /** Inactive storages, missing snippets and missing container devices, among those that HA guests use. */
  readonly unavailable: readonly string[];
  /** Failed checks of placement/start-checks.ts by name. Absent if there are none. */
  readonly refusals?: Readonly<Record<string, { readonly reason: string; readonly texts?: TextsByProperty }>>;
}

export interface AgentResult {
  readonly sid: string;
  readonly state: ServiceState;
  readonly exit_code: number;
}

export const managerStatusDocument = catalog.haManagerStatus.as<ManagerStatus>();

/** Returns an empty object if no manager has run yet. Throws 'state' if the document is damaged. */
export const readManagerStatus = (store: Pick<ConfigStore, 'get'>): Partial<ManagerStatus> =>
  managerStatusDocument.read(store) ?? {};
