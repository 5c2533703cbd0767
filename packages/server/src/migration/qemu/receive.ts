/**
 * Target side of a VM migration: creates the volumes, starts a QEMU that waits for the incoming state, and
 * takes ownership of the guest.
 */

import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { GuestConfigFile } from '../../guests/core/config/config-file.ts';
import { vmMemoryMib } from '../../guests/qemu/command-line/context.ts';
import { requireQemuConfig } from '../../guests/qemu/config.ts';
import { resumeUndo } from '../../guests/qemu/copy/copy-undos.ts';
import { startVm } from '../../guests/qemu/lifecycle/start.ts';
import type { QmpClient } from '../../guests/qemu/qmp/client.ts';
import { waitForMigrationStatus } from '../../guests/qemu/qmp/migration-job.ts';
import { savedHardware } from '../../guests/qemu/saved-state/load.ts';
import { reuseFreedMemoryEnv } from '../../host/native/allocator.ts';
import { memoryInfo } from '../../host/process/procfs.ts';
import { removeIfUnreferenced } from '../../replication/target/promote.ts';
import {
  markReplicaTaken,
  mergeIncrement,
  readReplica,
  removeReplicaMetadata,
  replicaLock,
} from '../../replication/target/replica.ts';
import { parallelConnections } from '../../transfer/connection-settings.ts';
import { migrationAddress } from '../../transfer/endpoint.ts';
import { announceTargetEndpoint } from '../../transfer/endpoint-file.ts';
import { withSourceConnection } from '../../transfer/source-connection.ts';
import { type Tunnels, withTunnels } from '../../transfer/tunnel.ts';
import { storeWithIncomingGuest, takeOver } from '../handover.ts';
import { whileSourceLocked, whileSourceResponds } from '../source-lock.ts';
import type { IncomingMigration } from '../strategy.ts';
import { sparseDiskKeys } from './disk-exports.ts';
import { Listener, listenInQemu } from './listener.ts';
import { isWritten, isWrittenReplica, type VmOffer } from './offer.ts';
import { receiveImages } from './receive-images.ts';
import { startReverseDirtyBitmaps } from './replica-difference.ts';
import { ReplicaProtection } from './replica-protection.ts';
import { receiveStoppedDisks } from './stopped-disks.ts';
import { resumeDelayText } from './summary.ts';
import { createTargetVolumes, type TargetVolumes } from './target-volumes.ts';

export function receiveVm(migration: IncomingMigration, offer: VmOffer): Promise<void> {
  const work = () => receiveLocked(migration, offer);
  // Nothing may apply the rollback log while the migration writes to the replica.
  return offer.replication?.keepsReplica
    ? migration.services.locks.with(replicaLock(offer.replication.job), work, {
        signal: migration.task.signal,
      })
    : work();
}

async function receiveLocked(migration: IncomingMigration, offer: VmOffer): Promise<void> {
  const { services, vmid, origin, task } = migration;
  const { replication } = offer;
  if (replication) {
    await mergeIncrement(services, replication.job, task);
    await markReplicaTaken(services.paths, replication.job);
  }
  const copied = replication ? (readReplica(services.paths, replication.job)?.volumes ?? []) : [];
  const volumes = await createTargetVolumes(services, vmid, origin.file, offer, task);
  await whileSourceLocked(migration, async (signal) => {
    await withTunnels({ ...task, signal }, (tunnels) => {
      const incoming = {
        ...migration,
        ...volumes,
        offer,
        tunnels,
        task: { ...task, signal: tunnels.signal },
      };
      return offer.running ? receiveRunning(incoming) : receiveStopped(incoming);
    });
    // Remove the replicas of disks that were migrated to a different storage.
    await removeIfUnreferenced(services, vmid, copied).catch((error: unknown) => task.warn(textOf(error)));
  });
}

interface IncomingVm extends IncomingMigration, TargetVolumes {
  readonly offer: VmOffer;
  readonly tunnels: Tunnels;
}

async function receiveRunning({
  services,
  vmid,
  lock,
  offer,
  origin,
  file,
  empty,
  tunnels,
  task,
}: IncomingVm): Promise<void> {
  const { store, settings, paths } = services;
  const running = offer.running as NonNullable<VmOffer['running']>;
  assertEnoughMemory(file, vmid, settings.node);
  const host = await migrationAddress(services, offer.source, offer.network);
  const listener = new Listener(paths, vmid, offer, host, tunnels);
  const hasDisks = offer.volumes.some(isWritten);
  const config = requireQemuConfig(file.properties, vmid);
  const sparseDisks = await sparseDiskKeys(services.storage, config, [...empty.keys()]);
  const prepare = async () => {
    // Connect to the cluster store early, because the guest is paused during the takeover transaction below.
    store.history(origin.path, 1).catch(() => {});
    await listener.open(hasDisks ? ['memory', 'disks'] : ['memory']);
  };
  const protection = new ReplicaProtection({ services, vmid, task });
  let handoverAtMs = 0;
  const receive = async (qmp: QmpClient): Promise<boolean> => {
    const endpoint = await listenInQemu(qmp, listener, offer, sparseDisks);
    const keepsReplica = await protection.begin(qmp, offer);
    announceTargetEndpoint(paths, vmid, { ...endpoint, ...(keepsReplica ? { keepsReplica } : {}) });
    await whileSourceResponds(services, offer, task, (watch) =>
      waitForMigrationStatus(qmp, 'completed', {
        signal: AbortSignal.any([watch.signal, listener.memoryLost]),
      }),
    );
    await protection.end(qmp);
    // After the takeover, this node owns the guest, even if a later step fails.
    await takeOver(services, 'qemu', origin, file, task.user, task.signal);
    handoverAtMs = performance.now();
    task.keep({ name: resumeUndo, args: { vmid, ...(running.paused ? { staysPaused: 1 } : {}) } });
    if (offer.replication) {
      await removeReplicaMetadata(paths, offer.replication.job);
      const keys = offer.volumes.filter(isWrittenReplica).map(({ key }) => key);
      if (!offer.replication.isOver) await startReverseDirtyBitmaps(qmp, keys, offer.replication);
    }
    if (endpoint.diskPort !== undefined) await qmp.execute('nbd-server-stop');
    return !running.paused;
  };
  const finish = async (qmp: QmpClient) => {
    if (!running.paused) task.log(resumeDelayText(performance.now() - handoverAtMs));
    await protection.removeNodes(qmp);
  };
  const incomingServices = {
    ...services,
    store: storeWithIncomingGuest(store, 'qemu', settings.node, origin, file),
  };
  const hardware = { ...savedHardware({ ...running.hardware }), incoming: true, sparseDisks };
  // QEMU allocates a buffer for each write that it receives, and would have to fault in its pages every time.
  const env = hasDisks ? reuseFreedMemoryEnv : undefined;
  await startVm(
    incomingServices,
    lock,
    { skiplock: true, incoming: { hardware, env, prepare, receive, finish } },
    task,
  ).finally(() => protection.close());
}

/**
 * Throws if the node lacks free memory for the VM. A live migration fills all guest memory at once, so the
 * OOM killer would otherwise kill other guests.
 */
function assertEnoughMemory({ properties }: GuestConfigFile, vmid: number, node: string): void {
  const wanted = vmMemoryMib(requireQemuConfig(properties, vmid));
  const free = Math.floor(memoryInfo().available / 1024 ** 2);
  if (wanted <= free) return;
  throw new RyokanError(
    'state',
    msg`[migration.memory] node '${node}' has only ${free} MiB of free memory, and VM ${vmid} needs ${wanted} MiB`,
  );
}

async function receiveStopped({
  services,
  vmid,
  offer,
  origin,
  file,
  empty,
  tunnels,
  task,
}: IncomingVm): Promise<void> {
  if (empty.size > 0) {
    const host = await migrationAddress(services, offer.source, offer.network);
    const { paths } = services;
    await whileSourceResponds(services, offer, task, ({ signal }) => {
      if (!offer.encrypted)
        return receiveImages(services, vmid, empty, new Listener(paths, vmid, offer, host, tunnels), {
          signal,
        });
      const connections = Math.min(offer.connections ?? 1, parallelConnections());
      return withSourceConnection({ paths, name: vmid, host, signal }, (connection) =>
        receiveStoppedDisks(services, { connection, host, connections, volumes: empty }, { ...task, signal }),
      );
    });
  }
  await takeOver(services, 'qemu', origin, file, task.user, task.signal);
  task.keep();
  if (offer.replication) await removeReplicaMetadata(services.paths, offer.replication.job);
}
