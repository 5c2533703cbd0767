/** Starts the components of a node in dependency order and stops them on shutdown. */

import { join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { shareKeys } from '../access/auth/cluster-keys.ts';
import { watchLogins } from '../access/auth/login-watch.ts';
import { realmSyncJobType } from '../access/realms/sync-job.ts';
import type { DaemonServices } from '../api/daemon-services.ts';
import { replicationParts } from '../api/handlers/migration/replication.ts';
import { startLiveRestoreCleanup } from '../backup/restore/replaced-guest.ts';
import { watchDefaultJob } from '../backup/take/default-job-storage.ts';
import { backupJobType } from '../backup/take/jobs.ts';
import { startUnpackedDiskCleanup } from '../backup/vm/unpacked-disk.ts';
import { followCephConfig } from '../ceph/background.ts';
import { detachedCephLogs } from '../ceph/daemons/detached.ts';
import { superviseHolds } from '../ceph/safety/supervisor.ts';
import { membersPath } from '../cluster/members-document.ts';
import { detachRestored } from '../cluster/restored-cluster.ts';
import { backUpDaily, prepareConfigDb } from '../config-store/backups.ts';
import { watchNatBridge } from '../guests/network/nat-watch.ts';
import { watchPortForwards } from '../guests/network/port-routing.ts';
import { watchDeviceAccess } from '../guests/qemu/resources/device-watch.ts';
import { openSavedBitmaps } from '../guests/qemu/saved-bitmaps/records.ts';
import { superviseQuotas } from '../guests/self-service/supervisor.ts';
import { haPaths } from '../ha/configuration.ts';
import { isMaintenanceRequested } from '../ha/documents.ts';
import { isShuttingDown } from '../ha/kept-running.ts';
import { keepHaArmed } from '../ha/pause.ts';
import { keepReservations } from '../ha/runtime/reservation-keeper.ts';
import { every } from '../host/every.ts';
import { readTextIfPresent } from '../host/files.ts';
import { installedPath } from '../host/install-layout.ts';
import { createLogger } from '../host/log.ts';
import { readSettings } from '../host/node-settings.ts';
import { dataPaths } from '../host/paths.ts';
import { chooseControlGroup } from '../host/process/cgroup-name.ts';
import { startLogRotation } from '../host/process/log-rotation.ts';
import { claimPidFile, releasePidFile } from '../host/process/pidfile.ts';
import { releaseReserveIfFull } from '../host/space-reserve.ts';
import { followHostTimeZone } from '../host/time-zone.ts';
import { recordUnexpected } from '../host/unexpected-errors.ts';
import { apiVersion } from '../host/version.ts';
import { queuedImports } from '../import/assistant/scheduler.ts';
import { interruptedUpdates } from '../launch/update/supervise.ts';
import { watchForeignFilters } from '../network/foreign-filters/watch.ts';
import { adoptTrial, watchTrials } from '../network/host/trial/trial.ts';
import { recordEvents } from '../node/logs/event-recorder.ts';
import { startKsmControl } from '../node/system/ksm-service.ts';
import { upsPollMs } from '../node/ups/watch.ts';
import { startTokenRenewal } from '../notifications/mail/oauth-login.ts';
import { startSystemMail } from '../notifications/mail/system-mail.ts';
import { Outbox } from '../notifications/outbox.ts';
import { jobKinds } from '../owned-jobs/kinds.ts';
import { ownedJobType } from '../owned-jobs/schedule.ts';
import { reviseRestoredDocuments } from '../procedures/restore/documents.ts';
import { keepReplacedKeys } from '../procedures/restore/keys.ts';
import { correctRestoredOwners } from '../procedures/restore/owners.ts';
import { watchAddresses } from '../procedures/sdn/address-service.ts';
import { watchSdn } from '../procedures/sdn/service.ts';
import { selftestLeftovers } from '../procedures/selftest/supervisor.ts';
import { startTrashCleanup, unfinishedTrashEntries } from '../procedures/trash/cleanup.ts';
import { startDailyRefresh } from '../procedures/updates/refresh.ts';
import { watchCoordinator } from '../procedures/updates/rolling/lost-coordinator.ts';
import { interruptedClusterUpdate } from '../procedures/updates/rolling/supervisor.ts';
import { ReplicationScheduler } from '../replication/scheduler.ts';
import { beginBootHold } from '../sites/boot-hold.ts';
import { pauseTakenOverGuests } from '../sites/pause.ts';
import { startSnapshotExpiry } from '../snapshot-jobs/expiry.ts';
import { snapshotJobType } from '../snapshot-jobs/schedule.ts';
import { standbyJobType } from '../standby/job.ts';
import { rehearsalJobType } from '../standby/rehearsal-reports.ts';
import { unmountUnusedCephFs } from '../storage/core/activation/unused-mounts.ts';
import { removeUnusedIndexCaches } from '../storage/datastore/s3/index-cache/cleanup.ts';
import { requestedUpkeep } from '../storage/datastore/space/upkeep.ts';
import { watchMultipath } from '../storage/hardware/san/apply.ts';
import { watchAutoActivation } from '../storage/hardware/san/auto-activation.ts';
import { withRunRecords } from '../tasks/jobs/history.ts';
import { JobScheduler } from '../tasks/jobs/job-scheduler.ts';
import { supervise } from '../tasks/resume.ts';
import { openRecord } from '../upgrade/record.ts';
import { UpgradeRunner } from '../upgrade/runner.ts';
import { upgradeSteps } from '../upgrade/steps.ts';
import { assembleDaemon, type Daemon } from './assemble.ts';
import {
  type BackgroundService,
  fromComponent,
  fromStarter,
  type Stop,
  startServices,
} from './background-service.ts';
import { bootGuests, isNewBoot } from './boot.ts';
import { showConfigFiles } from './config-files-process.ts';
import { superviseRestarts } from './container-restarts.ts';
import { createDispatcher, gatewayServices, markReady, printLoginHelp, socketServices } from './endpoints.ts';
import { provideHostInterface } from './host-interface.ts';
import { startCacheTrimming, startHousekeeping } from './housekeeping.ts';
import { assertPeersSupported } from './peer-releases.ts';
import { releaseUnusedClaims, sweepDataFolder, sweepSpool } from './recovery.ts';

/** Starts the node and returns a function that stops it. */
export async function startNode(dataDir: string): Promise<() => Promise<void>> {
  const paths = dataPaths(dataDir);
  releaseReserveIfFull(paths.root, paths.reserve);
  const pidFile = join(paths.run, 'daemon.pid');
  const holder = claimPidFile(pidFile);
  if (holder)
    throw new RyokanError(
      'state',
      msg`[node.alreadyRuns] a node is already running on ${dataDir} (pid ${holder.pid})`,
    );
  process.umask(0o027);

  await prepareConfigDb(paths, buildName(), createLogger('daemon'));
  const upgradeRecord = await openRecord(paths, upgradeSteps, createLogger('daemon'));
  await detachRestored(paths);
  await assertPeersSupported(paths, readSettings(paths).node);
  await correctRestoredOwners(paths, readSettings(paths).node, createLogger('daemon'));
  await keepReplacedKeys(paths, createLogger('daemon'));
  await reviseRestoredDocuments(paths, createLogger('daemon'));
  await chooseControlGroup(paths, readSettings(paths).node);
  const daemon = await assembleDaemon(dataDir);
  const { services } = daemon;
  const upgrade = new UpgradeRunner(services, upgradeSteps, upgradeRecord, () => services.quorum.hasQuorum());
  return startServices(backgroundServices(daemon, upgrade, pidFile), services.log);
}

/** Returns a string that identifies this build of Ryokan. */
const buildName = (): string =>
  `${apiVersion.product} ${readTextIfPresent(installedPath('.server-stamp')) ?? ''}`.trim();

/** Returns the services in start order. They stop in reverse order. */
function backgroundServices(daemon: Daemon, upgrade: UpgradeRunner, pidFile: string): BackgroundService[] {
  const { core, services } = daemon;
  const { paths, settings, store, log } = services;
  /** Creates a step that logs its failure instead of preventing the node from starting. */
  const bestEffort = (name: string, run: () => Promise<unknown>, failure: string): BackgroundService => ({
    name,
    start: async () => void (await run().catch((error: unknown) => log.error({ err: error }, failure))),
  });
  const gateway = gatewayServices(daemon);
  return [
    // Released last, so that a second daemon cannot start while the databases are open.
    { name: 'pid file', stop: () => releasePidFile(pidFile) },
    { name: 'node database', stop: () => core.db.close() },
    { name: 'config store', stop: () => store.close() },
    // The audit log closes after all audited services. It closes before the store, because it saves its
    // checkpoint there.
    { name: 'audit log', stop: () => services.audit.close() },
    { name: 'access log', stop: () => services.accessLog.flush() },
    { name: 'sessions', stop: () => services.access.close() },
    gateway.preload,
    fromStarter('time zone', followHostTimeZone),
    // Comes before all services that read the data.
    fromStarter('data upgrade', () => upgrade.start()),
    fromStarter('log rotation', () => startLogRotation(paths, log, detachedCephLogs)),
    // The space reserve and the daily backup come before recovery, which writes to the databases.
    fromComponent('space reserve', daemon.space),
    fromStarter('config backups', () => backUpDaily(paths, log)),
    fromStarter('housekeeping', () => startHousekeeping(services, core.db)),
    fromStarter('unpacked images', () => startCacheTrimming(services)),
    fromStarter('event log', () => recordEvents(store, services.eventLog, log)),
    fromStarter('KSM', () => startKsmControl(services)),
    fromStarter('login watch', () => closeStreamsOnRevocation(services)),

    // The membership service starts etcd, which recovery needs. None of the next four services waits for the
    // cluster. Membership is the first of them to stop, so that it does not restart etcd while the shutdown
    // waits for a defragmentation.
    fromComponent('quorum watch', services.quorum),
    fromComponent('etcd maintenance', services.etcdMaintenance),
    fromComponent('peers', services.peers),
    fromComponent('membership', services.membership),
    fromStarter('ticket keys', () => shareTicketKeys(services)),

    // In a cluster, the steps that change documents need etcd. Without a quorum, they run later. They come before
    // the live state service, which runs the hook scripts of guests that exited while the daemon was down.
    { name: 'data upgrade of the cluster', start: () => upgrade.runDue() },
    // Must start before any service that can start a VM.
    fromStarter('saved bitmaps', () => openSavedBitmaps(services)),
    // Rolls back interrupted tasks. The later steps then see which VMIDs, guests and files are still in use.
    fromComponent('tasks', services.tasks),
    { name: 'VMID claims', start: () => releaseUnusedClaims(services, core) },
    fromComponent('live state', daemon.live),
    bestEffort(
      'network trial',
      () => adoptTrial(services),
      'the network change on trial could not be looked after',
    ),
    fromStarter('network trial supervision', () => watchTrials(services, log)),
    fromStarter('NAT bridge', () => watchNatBridge(services)),
    fromStarter('SDN', () => watchSdn(services, daemon.live.resources)),
    // The firewall rules depend on the node's networks. They must be loaded before the gateway listens or a
    // guest starts.
    fromComponent('firewall', daemon.firewall),
    fromStarter('SDN addresses', () => watchAddresses(services)),
    fromStarter('port forwarding', () => watchPortForwards(services)),
    fromStarter('foreign packet filters', () => watchForeignFilters(services)),
    fromStarter('multipath', () => watchMultipath(services)),
    fromStarter('SAN reservations', () => keepReservations(services)),
    fromStarter('auto-activation', () => watchAutoActivation(services)),
    fromStarter('Ceph', () => followCephConfig(services)),
    // The sweeps run before the sockets open. Otherwise a sweep could mistake a new upload for a leftover
    // file.
    { name: 'spool sweep', start: () => sweepSpool(core, paths.spool) },
    { name: 'data folder sweep', start: () => sweepDataFolder(core, services) },

    // The gateway connects to its socket at startup and exits when that socket closes.
    ...socketServices(services, createDispatcher(daemon)),
    gateway.listen,

    // The remaining services start work on their own, so they run only after recovery and while the node is
    // reachable.
    fromStarter('HA rearming', () => keepHaArmed(services, log, (node) => services.peers.isOnline(node))),
    fromStarter('CephFS mounts', () => unmountUnusedCephFs({ store, paths, log, node: settings.node })),
    fromStarter('index cache cleanup', () => removeUnusedIndexCaches({ store, paths })),
    fromStarter('device access', () => watchDeviceAccess(services)),
    fromStarter('trash cleanup', () => startTrashCleanup(services)),
    fromStarter('live restore cleanup', () => startLiveRestoreCleanup(services)),
    fromStarter('unpacked disk cleanup', () => startUnpackedDiskCleanup(paths.run)),
    fromComponent('notifications', new Outbox(store, paths.root, log)),
    fromStarter('system mail', () => startSystemMail(services, log)),
    fromStarter('OAuth 2 tokens', () => startTokenRenewal(store, log)),
    fromComponent('metric servers', services.metricSender),
    // Must come before HA and the guest boot, whose starts it holds.
    bestEffort(
      'boot hold',
      async () => isNewBoot(paths) && beginBootHold(services),
      'the boot could not be recorded for the second sites',
    ),
    fromStarter('pause of originals', () => pauseTakenOverGuests(services)),
    fromStarter('sites', () => services.sites.start()),
    fromComponent('HA', services.ha),
    // The schedulers stop before HA, so that no job starts while the shutdown waits for an HA round to end.
    fromComponent('replication scheduler', new ReplicationScheduler(replicationParts(services))),
    fromComponent(
      'job scheduler',
      new JobScheduler(
        store,
        [
          withRunRecords(services, realmSyncJobType(services.tasks)),
          backupJobType(services),
          snapshotJobType(services),
          ...jobKinds.map((kind) => ownedJobType(services, kind)),
          standbyJobType(services),
          rehearsalJobType(services),
        ],
        log,
      ),
    ),
    fromStarter('default backup job', () => watchDefaultJob(services)),
    fromStarter('snapshot expiry', () => startSnapshotExpiry(services)),
    fromStarter('container restarts', () => superviseRestarts(services, daemon.live.outages)),
    fromStarter('service checks', () => daemon.live.checks.start()),
    fromStarter('quotas', () => superviseQuotas(services)),
    fromComponent('health', services.health),
    fromStarter('UPS', () => every('the UPS check', upsPollMs, () => services.ups.round(), { log }).stop),
    fromStarter('package lists', () => startDailyRefresh(services)),
    fromStarter('Ceph holds', () => superviseCephHolds(services)),
    fromStarter('interrupted work', () => superviseInterruptedWork(services)),
    fromStarter('update coordinator', () => watchCoordinator(services)),
    fromStarter('host interface', () => provideHostInterface(services)),
    // Stops early, so that the FUSE process has time to unmount before the daemon exits.
    fromStarter('config files', () =>
      showConfigFiles({
        program: installedPath('config-files.js'),
        data: paths.root,
        folder: settings.configFolder,
        log,
      }),
    ),

    // `ryokan up` waits for this file, so it exists only while all services are running.
    fromStarter('ready file', () => markReady(services)),
    { name: 'login help', start: () => printLoginHelp(services) },
    // Not awaited, because starting the guests can wait indefinitely for quorum.
    { name: 'guest boot', start: () => void bootGuests(daemon, () => upgrade.runDue()) },
  ];
}

const superviseInterruptedWork = (services: DaemonServices): Stop =>
  supervise(
    [
      queuedImports(services),
      interruptedUpdates(services),
      interruptedClusterUpdate(services),
      selftestLeftovers(services),
      unfinishedTrashEntries(services),
      requestedUpkeep(services),
    ],
    () => isShuttingDown(services.paths),
    services.log,
  );

const superviseCephHolds = (services: DaemonServices): Stop =>
  superviseHolds(services, {
    isOnline: (node) => services.peers.isOnline(node),
    isInMaintenance: (node) => isMaintenanceRequested(services.store, node),
    isShuttingDown: () => isShuttingDown(services.paths),
    maintenancePaths: [haPaths.managerStatus, haPaths.commands],
  });

/** Shares the ticket keys across the cluster, so that a login on one node is valid on all nodes. */
function shareTicketKeys({ store, paths }: DaemonServices): Stop {
  const share = () =>
    shareKeys(store, paths).catch((error: unknown) => recordUnexpected(error, 'the keys of tickets'));
  const stop = store.watch(membersPath, () => void share());
  void share();
  return stop;
}

/** Closes event streams and consoles when the session, user or token that opened them is revoked. */
function closeStreamsOnRevocation({ store, events, consoles }: DaemonServices): Stop {
  return watchLogins(store, () => {
    events.checkLogins();
    consoles.checkLogins();
  });
}
