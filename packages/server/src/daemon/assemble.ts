/** Opens the databases and creates the components of the daemon. start.ts starts them. */

import { join } from 'node:path';
import { AuditLog } from '../access/audit/audit-log.ts';
import { initializeAccess } from '../access/initialize.ts';
import type { DaemonServices } from '../api/daemon-services.ts';
import { standbyHandlers } from '../api/handlers/backup/standby.ts';
import { daemonHandlers } from '../api/handlers/index.ts';
import type { LxcDaemonServices } from '../api/handlers/lxc/services.ts';
import type { QemuDaemonServices } from '../api/handlers/qemu/services.ts';
import { WebCertificateService } from '../certificates/service.ts';
import { EtcdMaintenance } from '../cluster/etcd/maintenance.ts';
import { readMembers } from '../cluster/members-document.ts';
import { clusterTls } from '../cluster/pki/cluster-certificates.ts';
import { ServedCertificate } from '../cluster/pki/served-certificate.ts';
import { QuorumWatch } from '../cluster/quorum.ts';
import { ForwardingTokens } from '../cluster/rpc/forwarding-token.ts';
import { ConsoleSessions } from '../console/sessions.ts';
import { defaultKvmCpu } from '../guests/qemu/command-line/devices/cpu.ts';
import { guestAccount } from '../guests/qemu/guest-account.ts';
import { cpuFacts, qemuVersion } from '../guests/qemu/qemu-facts.ts';
import { createHighAvailability } from '../ha/service.ts';
import { installedPath } from '../host/install-layout.ts';
import { workerFlags } from '../host/process/heap-tuning.ts';
import { SpaceWatch } from '../host/space-reserve.ts';
import { FirewallWatch } from '../network/firewall/watch.ts';
import { NodeAccelerator } from '../node/accelerator.ts';
import { AccessLog } from '../node/logs/access-log.ts';
import { createUpsWatch } from '../node/ups/service.ts';
import { SiteMonitor } from '../sites/monitor.ts';
import { EventHub, taskEvent } from '../status/events.ts';
import { loadOf } from '../status/ha-load.ts';
import { Peers } from '../status/peers.ts';
import { maySeeTask } from '../status/task-access.ts';
import { sweepScratchFiles } from '../storage/deletion/leftovers.ts';
import { TaskManager } from '../tasks/task-manager.ts';
import { registerAdministration } from './administration.ts';
import { type Core, createCore, type TaskParts } from './composition.ts';
import { healthChecksOf } from './health-checks.ts';
import { createHealthMonitor } from './health-monitor.ts';
import { createLiveState, type LiveState } from './live-state.ts';

export interface Daemon {
  readonly core: Core;
  readonly services: DaemonServices;
  readonly live: LiveState;
  readonly accelerator: NodeAccelerator;
  readonly space: SpaceWatch;
  readonly firewall: FirewallWatch;
  readonly certificate: ServedCertificate;
  readonly webCertificate: WebCertificateService;
  readonly forwardingTokens: ForwardingTokens;
}

export async function assembleDaemon(dataDir: string): Promise<Daemon> {
  const events = new EventHub();
  const { core, tasks } = await openCore(dataDir, events);
  const { paths, settings, log, store } = core.services;
  const warningsChanged = () => events.publish({ type: 'warning', dataFor: () => ({}) });
  const vmSettings = () => ({ cpu: defaultKvmCpu(cpuFacts()), ...guestAccount() });
  const accelerator = new NodeAccelerator(paths, vmSettings, (result) => {
    log.info({ ...result, reason: String(result.reason) }, 'accelerator');
    warningsChanged();
  });
  const space = new SpaceWatch(paths.root, paths.reserve, warningsChanged);
  const live = createLiveState(core.services, events);
  const firewall = new FirewallWatch(core.services, log, warningsChanged);
  const webCertificate = new WebCertificateService(core.services);
  await webCertificate.load();
  const certificate = await ServedCertificate.open(paths.pki, settings.node, {
    isMember: readMembers(store) !== undefined,
  });
  // At the first start, a user's certificate can be adopted only now that the identity is published.
  await webCertificate.load();
  const audit = await AuditLog.open({ folder: paths.auditLog, store, node: settings.node, log });
  const forwardingTokens = new ForwardingTokens(store, paths, settings.node);
  const etcdMaintenance = new EtcdMaintenance({
    node: settings.node,
    members: () => core.services.membership.etcdAddresses,
    tls: () => clusterTls(paths),
    verify: () => core.services.membership.verify(),
    log: log.child({ part: 'store' }),
  });
  const peers = new Peers({
    membership: core.services.membership,
    forwardingTokens,
    resources: live.resources,
    events,
    node: settings.node,
    identity: certificate,
    log: log.child({ part: 'cluster' }),
  });
  const quorum = new QuorumWatch({
    membership: core.services.membership,
    paths,
    log: log.child({ part: 'cluster' }),
    missing: () => peers.offline(),
  });
  const ha = createHighAvailability(core.services, {
    load: () => loadOf(live.resources.list()),
    onStates: (states, nodeStates) => live.resources.setHaStates(states, nodeStates),
    onFreeze: (freeze) => live.resources.setFreeze(freeze),
    isOnline: (node) => peers.isOnline(node),
    hasQuorum: () => quorum.hadQuorum,
  });
  const health = createHealthMonitor(core.services, () => services);
  // The next regular health round may come after the power is gone.
  const announceNow = () =>
    void health
      .refresh()
      .catch((error: unknown) => log.warn({ err: error }, 'the UPS state was not announced'));
  const ups = createUpsWatch(core.services, (node) => peers.isOnline(node), announceNow);
  const services: QemuDaemonServices & LxcDaemonServices = {
    ...core.services,
    quorum,
    ha,
    ups,
    sites: new SiteMonitor(core.services),
    guests: live.guests,
    monitor: live.monitor,
    containers: live.containers,
    sampler: live.sampler,
    guestUsage: live.guestUsage,
    metricExport: live.metricExport,
    measureStorages: () => live.measureStorages(),
    metricSender: live.metricSender,
    resources: live.resources,
    etcdMaintenance,
    peers,
    balancer: live.balancer,
    tasks,
    events,
    audit,
    accessLog: new AccessLog(join(paths.log, 'access'), log),
    eventLog: core.db.events,
    consoles: new ConsoleSessions(core.services.access),
    runUndos: (undos) => tasks.rollBack(undos),
    accelerator: () => accelerator.current,
    qemuVersion: async () => (await qemuVersion(join(paths.run, 'qemu-version'))).text,
    healthChecks: healthChecksOf(core.services, { live, accelerator, space, etcdMaintenance, ha, firewall }),
    health,
    setAccelerator: (setting) => accelerator.set(setting),
    certificate,
  };
  daemonHandlers(core.table, services);
  return {
    core,
    services,
    live,
    accelerator,
    space,
    firewall,
    certificate,
    webCertificate,
    forwardingTokens,
  };
}

async function openCore(dataDir: string, events: EventHub): Promise<{ core: Core; tasks: TaskManager }> {
  let tasks: TaskManager | undefined;
  const core = await createCore({
    dataDir,
    role: 'daemon',
    lockOwner: () => 'daemon',
    listsSessions: true,
    prepare: initializeAccess,
    tasks: (parts) => {
      tasks = createTaskManager(parts, dataDir, events);
      return tasks;
    },
  });
  if (!tasks) throw new Error('no task manager');
  standbyHandlers(core.table, core.services);
  registerAdministration(core);
  return { core, tasks };
}

function createTaskManager(parts: TaskParts, dataDir: string, events: EventHub): TaskManager {
  const { db, clusterLog, undos, paths, settings, log } = parts;
  return new TaskManager({
    node: settings.node,
    db,
    logFolder: paths.taskLogs,
    socket: paths.workerSocket,
    workerCommand: [process.execPath, ...workerFlags, installedPath('worker.js'), dataDir],
    codeCache: join(paths.run, 'code-cache'),
    undos,
    log,
    afterWorkerDeath: () => sweepScratchFiles(paths),
    onBeginOrEnd: (row) => clusterLog.addTask(row),
    onTask(row) {
      if (!events.active) return;
      events.publish({ ...taskEvent(row), task: row });
    },
    onLog(row, line) {
      if (!events.active) return;
      const data = { upid: row.upid, lines: [line] };
      events.publish({
        type: 'log',
        dataFor: (call) => (maySeeTask(call, row) ? data : undefined),
        upid: row.upid,
      });
    },
  });
}
