/** What only the daemon has: live state of guests, events, consoles. Handlers of questions use it. */

import type { AuditLog } from '../access/audit/audit-log.ts';
import type { ClusterCare } from '../cluster/etcd/maintenance.ts';
import type { QuorumWatch } from '../cluster/quorum.ts';
import type { ConsoleSessions } from '../console/sessions.ts';
import type { Services } from '../guests/core/services.ts';
import type { GuestIndex } from '../guests/guest-index.ts';
import type { LxcMonitor } from '../guests/lxc/monitor.ts';
import type { Balancer } from '../guests/qemu/balloon/balancer.ts';
import type { QemuMonitor } from '../guests/qemu/monitor/monitor.ts';
import type { HighAvailability } from '../ha/service.ts';
import type { AcceleratorResult, AcceleratorSetting } from '../host/hardware/accelerator.ts';
import type { NodeSpace } from '../host/space-reserve.ts';
import type { Sampler } from '../metrics/sampler.ts';
import type { EventHub } from '../status/events.ts';
import type { Peers } from '../status/peers.ts';
import type { ResourceTable } from '../status/resources.ts';
import type { UndoRecord } from '../tasks/node-db.ts';
import type { TaskManager } from '../tasks/task-manager.ts';

export interface DaemonServices extends Services {
  readonly tasks: TaskManager;
  readonly guests: GuestIndex;
  readonly monitor: QemuMonitor;
  readonly containers: LxcMonitor;
  readonly events: EventHub;
  readonly audit: AuditLog;
  readonly resources: ResourceTable;
  /** Maintenance and health of etcd. */
  readonly care: ClusterCare;
  /** The other nodes of the cluster. */
  readonly peers: Peers;
  readonly quorum: QuorumWatch;
  readonly ha: HighAvailability;
  readonly sampler: Sampler;
  readonly balancer: Balancer;
  readonly consoles: ConsoleSessions;
  /** Takes back a change made inside the daemon, see tasks/undo.ts. */
  readonly runUndos: (undos: readonly UndoRecord[]) => Promise<void>;
  readonly accelerator: () => AcceleratorResult;
  /** Free space of the data folder. */
  readonly space: () => NodeSpace;
  /** Stores the node's setting and tests again. */
  readonly setAccelerator: (setting: AcceleratorSetting) => Promise<AcceleratorResult>;
  /** SHA-256 fingerprint of the node's certificate, and its text. */
  readonly certificate: { readonly pem: string; readonly fingerprint: string };
}
