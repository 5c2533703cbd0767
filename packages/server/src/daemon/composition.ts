/** Builds the services and handler table shared by the daemon and its workers. */

import { join } from 'node:path';
import type { AnyText } from '@ryokan/api/text.ts';
import { createAccessService } from '../access/access-service.ts';
import { keepLastAdministrator } from '../access/auth/last-administrator.ts';
import { HandlerTable } from '../api/handler-table.ts';
import { backupHandlers } from '../api/handlers/backup/backup.ts';
import { bulkActionHandlers } from '../api/handlers/guests/bulk-action.ts';
import { cloneHandlers } from '../api/handlers/guests/clone.ts';
import { destroyHandlers } from '../api/handlers/guests/destroy.ts';
import { imageBuildHandlers } from '../api/handlers/guests/image-build.ts';
import { launchHandlers } from '../api/handlers/guests/launch.ts';
import { guestPowerHandlers } from '../api/handlers/guests/power.ts';
import { snapshotJobTaskHandlers } from '../api/handlers/guests/snapshot-jobs.ts';
import { snapshotHandlers } from '../api/handlers/guests/snapshots.ts';
import { haRequestHandlers } from '../api/handlers/ha/ha-requests.ts';
import { lxcCopyHandlers } from '../api/handlers/lxc/lxc-copy.ts';
import { lxcMigrationHandlers } from '../api/handlers/lxc/lxc-migration.ts';
import { lxcTaskHandlers } from '../api/handlers/lxc/lxc-tasks.ts';
import { lxcVolumeHandlers } from '../api/handlers/lxc/lxc-volumes.ts';
import { replicationTaskHandlers } from '../api/handlers/migration/replication.ts';
import { nodeTaskHandlers } from '../api/handlers/node/node-tasks.ts';
import { backupDiskHandlers } from '../api/handlers/qemu/backup-disks.ts';
import { qemuCopyHandlers } from '../api/handlers/qemu/qemu-copy.ts';
import { qemuMigrationHandlers } from '../api/handlers/qemu/qemu-migration.ts';
import { qemuTaskHandlers } from '../api/handlers/qemu/qemu-tasks.ts';
import { storageHandlers } from '../api/handlers/storage/storage.ts';
import { storageStreamHandlers } from '../api/handlers/storage/storage-streams.ts';
import { templateHandlers } from '../api/handlers/storage/templates.ts';
import { volumeHandlers } from '../api/handlers/storage/volumes.ts';
import { backupUndos } from '../backup/backup-undos.ts';
import { releaseRestoredBackups } from '../backup/core/guest-state.ts';
import { endExclusions } from '../backup/core/job-lists.ts';
import { makeRoomIn } from '../backup/core/space/shared-file-system.ts';
import { Membership } from '../cluster/membership.ts';
import { clusterTls } from '../cluster/pki/cluster-certificates.ts';
import { quorumLoss } from '../cluster/quorum.ts';
import { rejectInvalidChanges } from '../config-files/change-validation.ts';
import { withActionRecording } from '../config-store/action.ts';
import { reportUndeclared } from '../config-store/catalog/undeclared.ts';
import { openConfigStore } from '../config-store/config-store.ts';
import { datacenterOption } from '../config-store/documents/datacenter-options.ts';
import { withDryRunSupport } from '../config-store/dry-run.ts';
import { withTransactionHooks } from '../config-store/hooks/transaction-hooks.ts';
import type { ConfigStore } from '../config-store/store.ts';
import { forgetUpdates } from '../guest-updates/state.ts';
import { guestOwner } from '../guests/core/guest-store.ts';
import { currentIdentity } from '../guests/core/identity.ts';
import { admitFile, temporaryCharge } from '../guests/core/quota/charge.ts';
import { settleGuest } from '../guests/core/quota/settle.ts';
import { warnOfDisksInUse } from '../guests/core/snapshots/shared-disks.ts';
import { removeHeldSnapshot } from '../guests/core/trash/held-state.ts';
import { guestDrivers, isGuestRunning } from '../guests/drivers.ts';
import { fenceAttachedIfDue, fenceBeforeUse } from '../guests/due-fences.ts';
import { guestUndos } from '../guests/guest-undos.ts';
import { withGuestHooks } from '../guests/transaction-hooks.ts';
import { announceFenceMethod } from '../ha/runtime/fence-method.ts';
import { createLogger, type Logger } from '../host/log.ts';
import { setDatacenterProxy } from '../host/net/proxy.ts';
import { type NodeSettings, readSettings } from '../host/node-settings.ts';
import { type DataPaths, dataPaths } from '../host/paths.ts';
import { useReserve } from '../host/space-reserve.ts';
import { reportUnexpected } from '../host/unexpected-errors.ts';
import { migrationUndos } from '../migration/undos.ts';
import { networkUndos } from '../network/nat-bridge.ts';
import type { Services } from '../node/services.ts';
import { kernelTrialHold } from '../procedures/updates/kernel-trial/state.ts';
import { markRolledBack } from '../replication/job-state.ts';
import { requestReplicaRemoval } from '../replication/jobs.ts';
import { markRemovedVolumes } from '../replication/source/removed-volumes.ts';
import { forgetMissingReplicaVolumes } from '../replication/target/missing-volumes.ts';
import { preserveReplicasOfLostDisks } from '../replication/target/newer-data.ts';
import { promoteReplica } from '../replication/target/promote.ts';
import { startHold } from '../sites/boot-hold.ts';
import { followedGuests } from '../standby/records.ts';
import { createStorageManager } from '../storage/core/configured-storages.ts';
import { loadExternalDrivers } from '../storage/core/external-drivers.ts';
import { SpaceReservations } from '../storage/core/space-reservations.ts';
import { VolumeClaims } from '../storage/images/volume-claims.ts';
import { registerStorageUndos } from '../storage/sources/uploads/undos.ts';
import { ClusterLog } from '../tasks/cluster-log.ts';
import { currentTask } from '../tasks/current-task.ts';
import { NodeDb } from '../tasks/node-db.ts';
import { NodeLocks } from '../tasks/node-locks.ts';
import type { Tasks } from '../tasks/tasks.ts';
import { UndoTable } from '../tasks/undo.ts';

export interface Core {
  readonly services: Services;
  readonly table: HandlerTable;
  readonly undos: UndoTable;
  readonly db: NodeDb;
}

export interface TaskParts {
  readonly db: NodeDb;
  readonly clusterLog: ClusterLog;
  readonly undos: UndoTable;
  readonly paths: DataPaths;
  readonly settings: NodeSettings;
  readonly log: Logger;
}

export interface CoreOptions {
  readonly dataDir: string;
  /** Process name in the log, either daemon or worker. */
  readonly role: string;
  /** Returns the owner ID for the locks and claims of the caller. */
  readonly lockOwner: () => string;
  /** Writes a line to the log of the calling task. */
  readonly logToTask?: (line: AnyText) => void;
  /** Runs before anything reads the store. The daemon creates the initial users and keys here. */
  readonly prepare?: (store: ConfigStore, paths: DataPaths) => Promise<unknown>;
  readonly tasks: (parts: TaskParts) => Tasks;
  /** Whether this process maintains the session list. Only one process per node does. */
  readonly listsSessions?: true;
}

export async function createCore(options: CoreOptions): Promise<Core> {
  const paths = dataPaths(options.dataDir);
  const settings = readSettings(paths);
  const log = createLogger(options.role);
  reportUnexpected((err, where) => log.error({ err, where }, 'unexpected error'));
  useReserve(paths.reserve);
  const engine = openConfigStore(paths.configDb, {
    follows: options.role === 'daemon',
    onCommit: reportUndeclared,
    node: settings.node,
    tls: () => clusterTls(paths),
    refusal: () => quorumLoss(paths),
  });
  const store = withDryRunSupport(engine, (handle) =>
    withActionRecording(
      withTransactionHooks(withGuestHooks(handle), [rejectInvalidChanges, keepLastAdministrator()]),
    ),
  );
  setDatacenterProxy(() => datacenterOption(store, 'http_proxy'));
  const membership = new Membership({ store: engine, paths, settings, log: log.child({ part: 'store' }) });
  await options.prepare?.(store, paths);
  const db = new NodeDb(paths.nodeDb);
  db.preallocate();
  const clusterLog = new ClusterLog(db);
  const undos = new UndoTable(engine, (vmid) => currentIdentity(store, vmid)?.uid, log);
  const locks = new NodeLocks(db, options.lockOwner);
  const access = createAccessService({
    store,
    paths,
    log,
    sessionFile: options.listsSessions ? paths.sessionsDb : undefined,
  });
  await loadExternalDrivers(join(paths.root, 'drivers'), settings.storageDrivers ?? [], log);
  const storage = createStorageManager({
    store,
    paths,
    node: settings.node,
    log,
    logToTask: options.logToTask,
    logEviction: (line) => clusterLog.add('root@pam', String(line), 'warning'),
    removeHeldSnapshot: (request) => removeHeldSnapshot(services, guestDrivers.qemu, request),
    admitFile: (file, adopt) => admitFile(services, file, adopt),
    reservations: new SpaceReservations(
      locks,
      () => temporaryCharge(services, currentTask()?.user),
      (folder, bytes) => makeRoomIn(services, folder, bytes),
    ),
    fenceGate: (volid, use) => fenceBeforeUse(services, volid, use),
    async forgetMissingVolumes(storageId, vmid) {
      await forgetMissingReplicaVolumes(services, storageId, vmid);
      await markRemovedVolumes(services, storageId, vmid);
    },
    claims: new VolumeClaims(
      join(paths.run, 'volume-claims'),
      locks,
      options.role === 'worker',
      options.lockOwner,
    ),
  });
  const tasks = options.tasks({ db, clusterLog, undos, paths, settings, log });
  const services: Services = {
    settings,
    paths,
    store,
    membership,
    access,
    storage,
    tasks,
    locks,
    clusterLog,
    log,
    async beforeStart(vmid, context) {
      await promoteReplica(services, vmid, context);
      const owner = guestOwner(store, vmid);
      const isRunning = (other: number) => isGuestRunning(paths, other);
      if (owner?.node === settings.node)
        warnOfDisksInUse(services, guestDrivers[owner.type].config, vmid, isRunning, context);
    },
    followedGuests: (site) => followedGuests(services, site),
    startHold: (vmid) => kernelTrialHold() ?? startHold(services, vmid),
    beforeUnlock: (vmid) => settleGuest(services, vmid, () => isGuestRunning(paths, vmid)),
    beforeAttach: (vmid) => announceFenceMethod(services, vmid),
    async beforeRollback(vmid) {
      await fenceAttachedIfDue(services, vmid);
      await markRolledBack(store, vmid);
      await forgetUpdates(store, vmid);
    },
    afterRestoreRolledBack: (vmid) => releaseRestoredBackups(store, vmid),
    async beforeRestore(vmid, guest, task) {
      await preserveReplicasOfLostDisks(services, vmid, guest, task);
      await forgetUpdates(store, vmid);
    },
    async beforeConfigRemoval(vmid, author) {
      await requestReplicaRemoval(store, vmid, author);
      await endExclusions(store, vmid, author);
    },
  };
  guestUndos(undos, services);
  migrationUndos(undos, services);
  networkUndos(undos, services);
  registerStorageUndos(undos, paths.spool);
  backupUndos(undos, services);
  const table = new HandlerTable();
  sharedHandlers(table, services);
  return { services, table, undos, db };
}

/**
 * Registers the handlers that the daemon and each worker load at their start. See administration.ts for rare tasks,
 * and api/handlers/index.ts for daemon-only handlers.
 */
export function sharedHandlers(table: HandlerTable, services: Services): void {
  storageHandlers(table, services);
  volumeHandlers(table, services);
  storageStreamHandlers(table, services);
  templateHandlers(table, services);
  guestPowerHandlers(table, services);
  snapshotHandlers(table, services);
  snapshotJobTaskHandlers(table, services);
  cloneHandlers(table, services);
  launchHandlers(table, services);
  imageBuildHandlers(table, services);
  destroyHandlers(table, services);
  qemuTaskHandlers(table, services);
  qemuCopyHandlers(table, services);
  qemuMigrationHandlers(table, services);
  lxcTaskHandlers(table, services);
  lxcCopyHandlers(table, services);
  lxcMigrationHandlers(table, services);
  replicationTaskHandlers(table, services);
  lxcVolumeHandlers(table, services);
  nodeTaskHandlers(table, services);
  backupHandlers(table, services);
  backupDiskHandlers(table, services);
  haRequestHandlers(table, services);
  bulkActionHandlers(table, services);
}
