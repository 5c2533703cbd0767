/**
 * Services that exist only in the daemon, such as live guest state, events and consoles. Query handlers use
 * them.
 */

import type { AuditLog } from '../access/audit/audit-log.ts';
import type { EtcdMaintenance } from '../cluster/etcd/maintenance.ts';
import type { QuorumWatch } from '../cluster/quorum.ts';
import type { ConsoleSessions } from '../console/sessions.ts';
import type { GuestIndex } from '../guests/guest-index.ts';
import type { HighAvailability } from '../ha/service.ts';
import type { HealthMonitor } from '../health/monitor.ts';
import type { AcceleratorResult, AcceleratorSetting } from '../host/hardware/accelerator.ts';
import type { HealthCheck } from '../host/health-check.ts';
import type { MetricSender } from '../metrics/exporters/sender.ts';
import type { GuestUsageCache } from '../metrics/guest-usage.ts';
import type { Sampler } from '../metrics/sampler.ts';
import type { AccessLog } from '../node/logs/access-log.ts';
import type { Services } from '../node/services.ts';
import type { UpsWatch } from '../node/ups/watch.ts';
import type { SiteMonitor } from '../sites/monitor.ts';
import type { EventHub } from '../status/events.ts';
import type { MetricExport } from '../status/metric-export.ts';
import type { Peers } from '../status/peers.ts';
import type { ResourceTable } from '../status/resources.ts';
import type { EventLog } from '../tasks/event-log.ts';
import type { TaskManager } from '../tasks/task-manager.ts';
import type { UndoRecord } from '../tasks/undo.ts';

export interface DaemonServices extends Services {
  readonly tasks: TaskManager;
  readonly guests: GuestIndex;
  readonly events: EventHub;
  readonly audit: AuditLog;
  readonly accessLog: AccessLog;
  /** HA decisions and cluster events, for the timeline. */
  readonly eventLog: EventLog;
  readonly resources: ResourceTable;
  /** etcd maintenance and health checks. */
  readonly etcdMaintenance: EtcdMaintenance;
  /** The other nodes of the cluster. */
  readonly peers: Peers;
  readonly quorum: QuorumWatch;
  readonly ha: HighAvailability;
  readonly ups: UpsWatch;
  readonly sites: SiteMonitor;
  readonly sampler: Sampler;
  readonly guestUsage: GuestUsageCache;
  /** Resolves after a measurement of all storages that began after this call. */
  readonly measureStorages: () => Promise<void>;
  readonly metricExport: MetricExport;
  readonly metricSender: MetricSender;
  readonly consoles: ConsoleSessions;
  /** Rolls back a change made inside the daemon. See tasks/undo.ts. */
  readonly runUndos: (undos: readonly UndoRecord[]) => Promise<void>;
  readonly accelerator: () => AcceleratorResult;
  readonly qemuVersion: () => Promise<string>;
  readonly healthChecks: readonly HealthCheck[];
  /** Other modules take it as a `HealthReader` (host/health-reader.ts). */
  readonly health: HealthMonitor;
  /** Saves the node's accelerator setting and probes the accelerator again. */
  readonly setAccelerator: (setting: AcceleratorSetting) => Promise<AcceleratorResult>;
  /** The node's current certificate chain in PEM format and its SHA-256 fingerprint. */
  readonly certificate: { readonly cert: string; readonly fingerprint: string };
}
