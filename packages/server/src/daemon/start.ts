/** Starts the components of a node in dependency order and stops them on shutdown. */

import { chmodSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { RyokanError } from '@ryokan/api/errors.ts';
import { nodeReplicationRun } from '@ryokan/api/methods/migration/replication.ts';
import { nodeStartall } from '@ryokan/api/methods/node/nodes.ts';
import { msg } from '@ryokan/api/text.ts';
import { AuditLog } from '../access/audit/audit-log.ts';
import { shareKeys } from '../access/auth/cluster-keys.ts';
import { hasInitialPassword } from '../access/auth/initial-password.ts';
import { loadTicketKeys } from '../access/auth/keys.ts';
import { watchLogins } from '../access/auth/login-watch.ts';
import { initializeAccess } from '../access/initialize.ts';
import { AuditTrail } from '../api/audit-trail.ts';
import type { DaemonServices } from '../api/daemon-services.ts';
import { Dispatcher } from '../api/dispatcher.ts';
import { Forwarder } from '../api/forward.ts';
import { haRedirection } from '../api/ha-redirect.ts';
import { backupJobType } from '../api/handlers/backup/backup-jobs.ts';
import { realmSyncJobType } from '../api/handlers/cluster/cluster-jobs.ts';
import { daemonHandlers } from '../api/handlers/index.ts';
import { spiceTunnel } from '../api/handlers/qemu/spice.ts';
import { IdempotentCalls } from '../api/idempotency.ts';
import { serveGateway, serveLocal } from '../api/servers.ts';
import { startReplacedDiskExpiry } from '../backup/restore/replaced-guest.ts';
import { startUnpackedDiskCleanup } from '../backup/vm/unpacked-disk.ts';
import { EtcdMaintenance } from '../cluster/etcd/maintenance.ts';
import { membersPath } from '../cluster/members-document.ts';
import { clusterTls } from '../cluster/pki/cluster-certificates.ts';
import { loadCertificate } from '../cluster/pki/node-certificate.ts';
import { QuorumWatch } from '../cluster/quorum.ts';
import { detachRestored } from '../cluster/restored-cluster.ts';
import { ForwardingTokens } from '../cluster/rpc/forwarding-token.ts';
import { backUpDaily, prepareConfigDb } from '../config-store/backups.ts';
import {
  datacenterOption,
  datacenterOptionsPath,
  nodeOption,
} from '../config-store/documents/datacenter-options.ts';
import { ConsoleSessions } from '../console/sessions.ts';
import { sweepClaims } from '../guests/core/guest-store.ts';
import { recordExistingUses } from '../guests/legacy-approvals.ts';
import { keepHaArmed } from '../ha/pause.ts';
import { createHighAvailability } from '../ha/service.ts';
import { readTextIfPresent } from '../host/files.ts';
import { installedPath } from '../host/install-layout.ts';
import { createLogger } from '../host/log.ts';
import { readSettings } from '../host/node-settings.ts';
import { dataPaths } from '../host/paths.ts';
import { chooseControlGroup } from '../host/process/cgroup-name.ts';
import { workerFlags } from '../host/process/heap-tuning.ts';
import { claimPidFile, releasePidFile } from '../host/process/pidfile.ts';
import { releaseReserveIfFull, SpaceWatch } from '../host/space-reserve.ts';
import { recordUnexpected } from '../host/unexpected-errors.ts';
import { apiVersion } from '../host/version.ts';
import { FirewallWatch } from '../network/firewall/watch.ts';
import { adoptTrial } from '../network/host/trial/trial.ts';
import { restoreNatBridge } from '../network/nat-bridge.ts';
import { NodeAccelerator } from '../node/accelerator.ts';
import { Outbox } from '../notifications/outbox.ts';
import { ReplicationScheduler } from '../replication/scheduler.ts';
import { EventHub, taskEvent } from '../status/events.ts';
import { loadOf } from '../status/ha-load.ts';
import { Peers } from '../status/peers.ts';
import { maySeeTask } from '../status/task-access.ts';
import { sweepLeftovers } from '../storage/leftovers.ts';
import { migrateToRelativePaths } from '../storage/relative-paths.ts';
import { stagedFileUndo } from '../storage/uploads/undos.ts';
import { JobScheduler } from '../tasks/job-scheduler.ts';
import { TaskManager } from '../tasks/task-manager.ts';
import type { UndoCluster } from '../tasks/undo.ts';
import { type Core, createCore, type TaskParts } from './composition.ts';
import { showConfigFiles } from './config-files-process.ts';
import { installGatewayFiles } from './gateway-files.ts';
import { type GatewayProcess, startGateway } from './gateway-process.ts';
import { createLiveState, type LiveState } from './live-state.ts';

export interface RunningNode {
  stop(): Promise<void>;
}

export async function startNode(dataDir: string): Promise<RunningNode> {
  const paths = dataPaths(dataDir);
  releaseReserveIfFull(paths.root, paths.reserve);
  const pidFile = join(paths.run, 'daemon.pid');
  const holder = claimPidFile(pidFile);
  if (holder)
    throw new RyokanError(
      'state',
      msg('node.alreadyRuns')`a node is already running on ${dataDir} (pid ${holder.pid})`,
    );
  process.umask(0o027);

  const events = new EventHub();
  await prepareConfigDb(paths, buildName(), createLogger('daemon'));
  await detachRestored(paths);
  await chooseControlGroup(paths, readSettings(paths).node);
  const { core, tasks } = await openCore(dataDir, events);
  const { settings, log, store } = core.services;
  const accelerator = new NodeAccelerator(paths, (result) => {
    log.info(result, 'accelerator');
    events.publish({ type: 'warning', dataFor: () => ({}) });
  });
  const space = new SpaceWatch(paths.root, paths.reserve, () =>
    events.publish({ type: 'warning', dataFor: () => ({}) }),
  );
  await space.open();
  const stopBackups = backUpDaily(paths, log);
  const stopExpiry = startReplacedDiskExpiry(core.services);
  const stopArming = keepHaArmed(core.services, log);
  const live = createLiveState(core.services, events);
  const firewall = new FirewallWatch(core.services, log, () =>
    events.publish({ type: 'warning', dataFor: () => ({}) }),
  );
  const certificate = await loadCertificate(paths.pki, settings.node);
  const audit = await AuditLog.open({ folder: paths.auditLog, store, node: settings.node, log });
  const forwardingTokens = new ForwardingTokens(store, paths, settings.node);
  const etcdMaintenance = new EtcdMaintenance({
    node: settings.node,
    members: () => core.services.membership.etcdAddresses,
    tls: () => clusterTls(paths),
    verify: () => core.services.membership.verify(),
    log,
  });
  const peers = new Peers({
    membership: core.services.membership,
    forwardingTokens,
    resources: live.resources,
    events,
    node: settings.node,
    identity: certificate,
    log,
  });
  const quorum = new QuorumWatch({
    membership: core.services.membership,
    paths,
    log,
    missing: () => peers.offline(),
  });
  const ha = createHighAvailability(core.services, {
    load: () => loadOf(live.resources),
    onStates: (states) => live.resources.setHaStates(states),
    isOnline: (node) => peers.isOnline(node),
    hasQuorum: () => quorum.hadQuorum,
  });
  const services: DaemonServices = {
    ...core.services,
    quorum,
    ha,
    guests: live.guests,
    monitor: live.monitor,
    containers: live.containers,
    sampler: live.sampler,
    resources: live.resources,
    etcdMaintenance,
    peers,
    balancer: live.balancer,
    tasks,
    events,
    audit,
    consoles: new ConsoleSessions(core.services.access),
    runUndos: (undos) => tasks.rollBack(undos),
    accelerator: () => accelerator.current,
    space: () => space.current,
    setAccelerator: (setting) => accelerator.set(setting),
    certificate: { pem: certificate.cert, fingerprint: certificate.fingerprint },
  };
  daemonHandlers(core.table, services);
  closeStreamsOnRevocation(services);

  services.membership.open();
  peers.open();
  etcdMaintenance.open();
  quorum.open();
  shareTicketKeys(services);
  await recover(services, live, core.undos.cluster);
  await firewall.open();
  await sweepSpool(core, paths.spool);
  await sweepDataFolder(core, services);
  const forwarder = new Forwarder({
    membership: services.membership,
    forwardingTokens,
    node: settings.node,
    identity: certificate,
    isOnline: (node) => peers.isOnline(node),
  });
  const servers = await startListeners(core, services, forwardingTokens, forwarder);
  const gateway = await startGateway({
    settings,
    paths,
    certificate,
    files: await installGatewayFiles(paths.gatewayFiles),
    dynamicSettings: () => {
      const hsts = datacenterOption(store, 'hsts');
      return hsts === undefined ? {} : { hsts: Number(hsts) };
    },
    cleanUp: () => sweepSpool(core, paths.spool),
    log,
  });
  store.watch(datacenterOptionsPath, () => gateway.update());
  const scheduler = new JobScheduler(store, [realmSyncJobType(services), backupJobType(services)], log);
  const replication = new ReplicationScheduler({
    services,
    isOnline: (node) => peers.isOnline(node),
    hasQuorum: () => quorum.hadQuorum,
    async run(id) {
      const upid = await tasks.start(nodeReplicationRun, { node: settings.node, id }, 'root@pam');
      await tasks.wait(upid);
    },
  });
  const outbox = new Outbox(store, paths.root, log);
  const hideConfigFiles = showConfigFiles({
    program: installedPath('config-files.js'),
    data: paths.root,
    folder: settings.configFolder,
    log,
  });
  const stopTidying = startUnpackedDiskCleanup(paths.run);
  scheduler.open();
  replication.open();
  await ha.open();
  outbox.open();
  await announce(services, gateway);
  accelerator
    .test(settings.accelerator)
    // A guest cannot start while it has the lock of an interrupted task.
    .then(() => tasks.undosSettled())
    .then(() => startGuestsAfterBoot(services))
    .catch((error: unknown) => log.error({ err: error }, 'guests could not be started after the boot'));

  return {
    async stop() {
      rmSync(paths.ready, { force: true });
      hideConfigFiles();
      scheduler.close();
      replication.close();
      await ha.close();
      outbox.close();
      space.close();
      stopTidying();
      stopBackups();
      stopExpiry();
      stopArming();
      await gateway.stop();
      for (const server of servers) server.close();
      await firewall.close();
      tasks.close();
      live.close();
      services.access.close();
      services.membership.close();
      peers.close();
      await etcdMaintenance.close();
      quorum.close();
      await audit.close();
      await store.close();
      core.db.close();
      releasePidFile(pidFile);
    },
  };
}

/** Returns a string that identifies this build of Ryokan. */
const buildName = (): string =>
  `${apiVersion.product} ${readTextIfPresent(installedPath('.server-stamp')) ?? ''}`.trim();

async function openCore(dataDir: string, events: EventHub): Promise<{ core: Core; tasks: TaskManager }> {
  let tasks: TaskManager | undefined;
  const core = await createCore({
    dataDir,
    role: 'daemon',
    lockOwner: () => 'daemon',
    listsSessions: true,
    async prepare(store, paths) {
      await migrateToRelativePaths(store, paths);
      await initializeAccess(store, paths);
    },
    tasks: (parts) => {
      tasks = createTaskManager(parts, dataDir, events);
      return tasks;
    },
  });
  if (!tasks) throw new Error('no task manager');
  return { core, tasks };
}

/** Shares the ticket keys across the cluster, so that a login on one node is valid on all nodes. */
function shareTicketKeys({ store, paths }: DaemonServices): void {
  const share = () =>
    shareKeys(store, paths).catch((error: unknown) => recordUnexpected(error, 'the keys of tickets'));
  store.watch(membersPath, () => void share());
  void share();
}

/** Closes event streams and consoles when the session, user or token that opened them is revoked. */
function closeStreamsOnRevocation({ store, events, consoles }: DaemonServices): void {
  watchLogins(store, () => {
    events.checkLogins();
    consoles.checkLogins();
  });
}

function createTaskManager(parts: TaskParts, dataDir: string, events: EventHub): TaskManager {
  const { db, clusterLog, undos, paths, settings, log } = parts;
  return new TaskManager({
    node: settings.node,
    db,
    logFolder: paths.taskLogs,
    socket: paths.workerSocket,
    workerCommand: [process.execPath, ...workerFlags, installedPath('worker.js'), dataDir],
    undos,
    log,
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

/** Reconciles state after a daemon restart and rolls back interrupted tasks. */
async function recover(services: DaemonServices, live: LiveState, cluster: UndoCluster): Promise<void> {
  const { store, settings, tasks, log } = services;
  // This must happen before hook scripts run for guests that exited while the daemon was down.
  await recordExistingUses(services).catch((error: unknown) =>
    log.error(
      { err: error },
      'folders and hook scripts in use could not be recorded; the next start tries again',
    ),
  );
  await tasks.open();
  const sweep = sweepClaims(store, settings.node, tasks, async () => {
    await tasks.undosSettled();
    while (
      !(await cluster.catchUp().then(
        () => true,
        () => false,
      ))
    )
      await sleep(2000, undefined, { ref: false });
  }).catch((error: unknown) => log.error({ err: error }, 'unused VMID claims could not be released'));
  // In a cluster the sweep waits for a quorum, which must not delay the start.
  if (!cluster.isClustered) await sweep;
  await live.open();
  await adoptTrial(services).catch((error: unknown) =>
    log.error({ err: error }, 'the network change on trial could not be looked after'),
  );
  await restoreNatBridge(services).catch((error: unknown) =>
    log.error({ err: error }, 'the NAT bridge could not be restored'),
  );
}

/** Removes partial uploads left behind by a killed gateway. Skips files that a task is still using. */
async function sweepSpool({ db }: Core, spool: string): Promise<void> {
  const inUse = new Set(db.undosNamed(stagedFileUndo).map((args) => args.path));
  for (const name of await readdir(spool)) {
    const path = join(spool, name);
    if (name.startsWith('pveupload-') && !inUse.has(path)) await rm(path, { force: true });
  }
}

/** Removes files that other killed processes left in the data directory. */
async function sweepDataFolder({ db }: Core, { paths, log }: DaemonServices): Promise<void> {
  const running = db.running().map(({ starttime }) => starttime * 1000);
  const removed = await sweepLeftovers({
    paths,
    inUse: new Set(db.undosNamed(stagedFileUndo).map((args) => String(args.path))),
    oldestTask: Math.min(...running),
  }).catch((error: unknown) => {
    log.error({ err: error }, 'leftovers of killed processes could not be removed');
    return [];
  });
  if (removed.length > 0) log.info({ gone: removed }, 'removed leftovers of killed processes');
}

/** Starts listening on the sockets for the CLI and the gateway. */
async function startListeners(
  core: Core,
  services: DaemonServices,
  forwardingTokens: ForwardingTokens,
  forwarder: Forwarder,
): Promise<{ close(): void }[]> {
  const { paths, consoles } = services;
  const dispatcher = new Dispatcher(core.table, services, {
    tunnel: spiceTunnel(services),
    audit: new AuditTrail((event) => services.audit.add(event), loadTicketKeys(paths).secret),
    idempotentCalls: new IdempotentCalls(core.db.idempotency),
    forwardingTokens,
    forwarder,
    redirect: (method, params) => haRedirection(services, method, params),
  });
  const servers = [
    await serveLocal(paths.daemonSocket, dispatcher, paths.spool),
    await serveGateway(paths.gatewaySocket, dispatcher),
  ];
  await consoles.listen(join(paths.run, 'relay.sock'));
  return [...servers, consoles];
}

/** Writes DATA/run/ready and, when running on a terminal, prints the URL and login instructions. */
async function announce(services: DaemonServices, gateway: GatewayProcess): Promise<void> {
  const { paths, settings, store } = services;
  // Write a temporary file and rename it, so that a process waiting for the file never reads partial content.
  const next = `${paths.ready}.new`;
  writeFileSync(next, JSON.stringify({ url: gateway.url, pid: process.pid, node: settings.node }));
  // The URL of the node is not secret, so the file is world-readable.
  chmodSync(next, 0o644);
  renameSync(next, paths.ready);
  if (!process.stdout.isTTY && process.env.RYOKAN_ANNOUNCE !== '1') return;
  const password = (await hasInitialPassword(store, paths))
    ? `in the file ${paths.initialPassword}`
    : 'the one you have set';
  process.stdout.write(
    `\nRyokan runs on node ${settings.node}.\nURL:      ${gateway.url}\nUser:     admin@pve (or root@pam with the password of root on this machine)\nPassword: ${password}\n\n`,
  );
}

/** Starts the guests marked `onboot`. Runs once per host boot, not on every daemon restart. */
async function startGuestsAfterBoot(services: DaemonServices): Promise<void> {
  const file = join(services.paths.run, 'boot-id');
  const boot = readTextIfPresent('/proc/sys/kernel/random/boot_id') ?? '';
  if (readTextIfPresent(file) === boot) return;
  writeFileSync(file, boot);
  const delay = Number(nodeOption(services.store, services.settings.node, 'startall-onboot-delay') ?? 0);
  await sleep(delay * 1000);
  if (services.guests.size === 0) return;
  const start = () => services.tasks.start(nodeStartall, { node: services.settings.node }, 'root@pam');
  // The other nodes may still be booting. Without quorum, only guests that cannot run on any other node are
  // started (see guests/core/start-without-quorum.ts).
  const hasQuorum = await services.quorum.waitForQuorum(bootQuorumTimeoutMs);
  await start();
  if (!hasQuorum && (await services.quorum.waitForQuorum(Number.POSITIVE_INFINITY))) await start();
}

/** How long a booting node waits for quorum before it starts guests, in ms. */
const bootQuorumTimeoutMs = 60_000;
