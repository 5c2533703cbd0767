/** Creates the health monitor, with the checks that run only in the background. */

import { join } from 'node:path';
import type { DaemonServices } from '../api/daemon-services.ts';
import type { QemuDaemonServices } from '../api/handlers/qemu/services.ts';
import { backupsCheck } from '../backup/check/health/backups.ts';
import { bootTestsCheck } from '../backup/check/health/boot-tests.ts';
import { BackupInventory } from '../backup/keep/backup-inventory.ts';
import { missingDisksCheck } from '../backup/restore/missing/health.ts';
import { defaultJobRemedy } from '../backup/take/default-job-storage.ts';
import { encryptionCheck } from '../backup/take/job-runs/encryption.ts';
import { cephHealthCheck, cephVersionCheck } from '../ceph/status/health.ts';
import { isVoting, quorumCheck, votesCheck } from '../cluster/health.ts';
import { type Members, votersOf } from '../cluster/members-document.ts';
import { clusterClient } from '../cluster/rpc/cluster-client.ts';
import { withLastKnown } from '../config-store/last-known.ts';
import { guestName, vmidWithName } from '../guests/guest-name.ts';
import { guestStatesCheck, guestsByBridge } from '../guests/health.ts';
import { containerVolumesCheck } from '../guests/lxc/health.ts';
import { duplicateMacsCheck } from '../guests/network/duplicate-macs.ts';
import { vmFileSystemsCheck } from '../guests/qemu/agent/file-systems.ts';
import { installedQemuVersion } from '../guests/qemu/qemu-facts.ts';
import { currentHaState } from '../ha/cluster-state.ts';
import { capacityCheck, failedGuestsCheck, failoverCheck } from '../ha/health.ts';
import { recoveriesCheck } from '../ha/runtime/recoveries.ts';
import { heartbeatCheck } from '../health/heartbeat.ts';
import { HealthMonitor } from '../health/monitor.ts';
import { dataFolderCheck } from '../host/health.ts';
import type { HealthCheck } from '../host/health-check.ts';
import { runningVersion } from '../host/version.ts';
import { bondsCheck } from '../network/bond-health.ts';
import { uplinksCheck } from '../network/uplink-health.ts';
import type { Services } from '../node/services.ts';
import { haStateForFailure, witnessOf } from '../node/witness-status.ts';
import { notify } from '../notifications/outbox.ts';
import { replicasCheck } from '../replication/health.ts';
import { sitesCheck } from '../sites/health.ts';
import { snapshotsCheck } from '../snapshot-jobs/health.ts';
import { standbyCheck } from '../standby/health.ts';
import { bucketSettingsCheck } from '../storage/datastore/integrity/risks.ts';
import { lvmDisksCheck } from '../storage/hardware/disks/lvm-health.ts';
import {
  btrfsCheck,
  lvmRaidCheck,
  mdArraysCheck,
  zfsPoolsCheck,
} from '../storage/hardware/disks/pool-health.ts';
import { bootLoadersCheck } from '../storage/hardware/disks/replace/health.ts';
import { smartCheck } from '../storage/hardware/disks/smart-health.ts';
import { readClusterStatus } from '../storage/hardware/san/cluster-status.ts';
import { sanInitiatorsCheck, sanPathsCheck } from '../storage/hardware/san/health.ts';
import { storageAvailabilityCheck } from '../storage/health.ts';
import { jobsCheck } from '../tasks/jobs/health.ts';

/** `daemon` is a function, because the daemon's services include the monitor. */
export function createHealthMonitor(services: Services, daemon: () => QemuDaemonServices): HealthMonitor {
  const { store, paths, settings, log } = services;
  return new HealthMonitor({
    node: settings.node,
    store: withLastKnown(store),
    folder: join(paths.root, 'health'),
    log,
    checks: () => [...daemon().healthChecks, ...backgroundChecks(daemon())],
    async versions() {
      const qemu = await installedQemuVersion(join(paths.run, 'qemu-version')).catch(() => undefined);
      return { ryokan: runningVersion, ...(qemu === undefined ? {} : { qemu }) };
    },
    hasQuorum: () => daemon().quorum.hadQuorum,
    isOnline: (node) => daemon().peers.isOnline(node),
    hasWrongClock: (node) => daemon().resources.get(`node/${node}`)?.reason === 'clock',
    client: (timeoutMs) => clusterClient(services, { signal: AbortSignal.timeout(timeoutMs) }),
    nameGuest: (vmid) => vmidWithName(store, vmid),
    notify: (event) => notify(services, event),
  });
}

function backgroundChecks(services: QemuDaemonServices): HealthCheck[] {
  const { store, paths, settings, storage, resources, membership, peers } = services;
  const nameOf = (vmid: number) => guestName(store, vmid);
  const guests = () => services.guests.all();
  const isOnline = (node: string) => node === settings.node || peers.isOnline(node);
  const runningOn = (vmid: number) => {
    const row = resources.get(`${services.guests.get(vmid)?.type}/${vmid}`);
    return row?.status === 'running' ? row.node : undefined;
  };
  const recentTasks = () => [...services.tasks.list({ source: 'all', limit: 100 }).rows, ...peers.tasks()];
  const recoveryState = () => ({
    ...currentHaState(services),
    blockingReason: services.ha.env.recoveryBlockingReason,
  });
  return [
    quorumCheck(paths),
    membership.links.healthCheck,
    votesCheck(
      () => membership.members,
      (members) => missingVoters(services, members),
      () => services.quorum.hadQuorum,
    ),
    backupsCheck(store, guests, new BackupInventory(services), Date.now, recentTasks, () =>
      defaultJobRemedy(services),
    ),
    bootTestsCheck(store, guests),
    encryptionCheck(services),
    replicasCheck(services, (node) => peers.isOnline(node)),
    sitesCheck(
      services,
      (vmid) => runningOn(vmid) !== undefined,
      (vmid) => resources.get(`${services.guests.get(vmid)?.type}/${vmid}`)?.status === 'paused',
    ),
    jobsCheck(store, isOnline),
    snapshotsCheck(services),
    standbyCheck(store),
    containerVolumesCheck(services, guests),
    ...guestChecks(services),
    recoveriesCheck(
      store,
      (node) => membership.members?.nodes[node] !== undefined && !isOnline(node),
      runningOn,
    ),
    guestStatesCheck(() => resources.own(), nameOf),
    failedGuestsCheck(recoveryState, nameOf),
    failoverCheck(() => haStateForFailure(services), nameOf),
    capacityCheck(recoveryState),
    storageAvailabilityCheck(
      storage,
      settings.node,
      (name) => resources.get(`storage/${settings.node}/${name}`)?.status,
      services.measureStorages,
    ),
    bucketSettingsCheck(store, storage),
    sanPathsCheck(services),
    sanInitiatorsCheck(services, () => readClusterStatus(services)),
    cephHealthCheck(services),
    cephVersionCheck(services),
    smartCheck(),
    zfsPoolsCheck(),
    btrfsCheck(),
    mdArraysCheck(),
    lvmRaidCheck(),
    lvmDisksCheck(services.storage, services.settings.node),
    bootLoadersCheck(() =>
      services.tasks.list({ source: 'active', limit: 1000 }).rows.some(({ type }) => type === 'diskreplace'),
    ),
    { id: 'ups', run: () => services.ups.findings(), canCheck: ({ id }) => services.ups.canResolve(id) },
    bondsCheck(),
    uplinksCheck(() => guestsByBridge(store, resources.own())),
    dataFolderCheck(paths.root),
    heartbeatCheck(store, settings.node, paths.root),
  ];
}

function guestChecks(services: QemuDaemonServices): HealthCheck[] {
  const { store, settings, resources, guests, monitor } = services;
  const vmidsIn = (...states: string[]) =>
    resources.list('vm').flatMap(({ vmid, status = '' }) => (vmid && states.includes(status) ? vmid : []));
  const isLocalVm = (vmid: number) =>
    guests.get(vmid)?.type === 'qemu' && guests.get(vmid)?.node === settings.node;
  const mayAsk = (vmid: number) => isLocalVm(vmid) && guests.get(vmid)?.agent && !guests.get(vmid)?.lock;
  return [
    vmFileSystemsCheck(
      services,
      () => vmidsIn('running').filter(mayAsk),
      isLocalVm,
      (vmid) => monitor.connection(vmid),
      (vmid) => guestName(store, vmid),
    ),
    missingDisksCheck(
      services,
      () => guests.all(),
      (name) =>
        ['unknown', 'disabled'].includes(resources.get(`storage/${settings.node}/${name}`)?.status ?? ''),
    ),
    duplicateMacsCheck(
      store,
      () => vmidsIn('running', 'paused'),
      () => vmidsIn('unknown').length > 0,
    ),
  ];
}

/** A node can vote without its daemon, and a daemon can run without its etcd member. So the members are asked. */
async function missingVoters(
  { etcdMaintenance, peers }: DaemonServices,
  members: Members,
): Promise<string[]> {
  const voters = votersOf(members);
  const isHealthy = voters.every(
    (name) => !members.nodes[name] || (isVoting(name, etcdMaintenance.current) && peers.isOnline(name)),
  );
  const [health, witness] = await Promise.all([
    isHealthy ? etcdMaintenance.current : etcdMaintenance.checkHealth(),
    witnessOf(members),
  ]);
  return voters.filter((name) => (name === witness?.name ? !witness.online : !isVoting(name, health)));
}
