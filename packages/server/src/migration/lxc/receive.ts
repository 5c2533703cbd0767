/**
 * Target side of a container migration: receives the volumes, takes ownership of the container and starts it.
 */
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { GuestConfigFile } from '../../guests/core/config/config-file.ts';
import { formatSize } from '../../guests/core/config/disk-size.ts';
import { settleCopyUndo } from '../../guests/core/copy/undo-names.ts';
import { allocateCopyTarget } from '../../guests/core/copy/volume-copy.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { updateGuestConfigFile, withoutConfigLock } from '../../guests/core/guest-store.ts';
import { recordOutage } from '../../guests/core/outages.ts';
import { removeVolumeIfExists } from '../../guests/core/owned-volumes.ts';
import { handOver } from '../../guests/core/ownership.ts';
import { holdRunningShare } from '../../guests/core/quota/restart.ts';
import { withTreeReceiver } from '../../guests/lxc/copy/tree-transfer.ts';
import { lxcDriver } from '../../guests/lxc/driver.ts';
import { startContainer } from '../../guests/lxc/lifecycle/start.ts';
import { initEmptyVolume } from '../../guests/lxc/volumes/volumes.ts';
import { removeIfUnreferenced } from '../../replication/target/promote.ts';
import {
  markReplicaTaken,
  readReplica,
  removeReplicaMetadata,
  writeReplica,
} from '../../replication/target/replica.ts';
import { withLocalVolumeIds } from '../../replication/target/snapshots.ts';
import { listenForNode } from '../../storage/copy/streams/node-stream.ts';
import type { VolumeFormat } from '../../storage/core/driver.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { migrationAddress } from '../../transfer/endpoint.ts';
import { announceTargetEndpoint, isSent } from '../../transfer/endpoint-file.ts';
import { waitUntil } from '../../util/wait-until.ts';
import { takeOver } from '../handover.ts';
import { withPlacedVolumes } from '../placed-volumes.ts';
import { withReplicaNames } from '../replica.ts';
import { whileSourceLocked, whileSourceResponds } from '../source-lock.ts';
import type { IncomingMigration } from '../strategy.ts';
import { finishContainerUndo } from '../undo-names.ts';
import type { ContainerOffer } from './offer.ts';
import type { MovingTree } from './plan.ts';

/**
 * Interval between checks for the end of the transfer. It is short because the container is down during this
 * time.
 */
const pollIntervalMs = 20;

interface PlacedTree extends MovingTree {
  /** Volume ID on this node. */
  readonly placed: string;
  readonly placedFormat: VolumeFormat;
  /** Size in bytes, or 0 for a directory without a size limit. */
  readonly placedSize: number;
}

export async function receiveContainer(migration: IncomingMigration, offer: ContainerOffer): Promise<void> {
  const { services, vmid, origin, task } = migration;
  const trees = await whileSourceLocked(migration, async (signal) => {
    const allocated = await allocateTrees(services, vmid, offer.volumes, task);
    await whileSourceResponds(services, offer, { signal }, (watch) =>
      receiveTrees(services, vmid, allocated, offer, watch.signal),
    );
    return allocated;
  });
  const { replication, restart } = offer;
  const replica = replication === undefined ? undefined : readReplica(services.paths, replication);
  const copied = replica?.volumes ?? [];
  const file = await withLocalVolumeIds(services, lxcDriver, withPlaced(origin.file, trees), copied);
  if (replication !== undefined) await markReplicaTaken(services.paths, replication);
  // The takeover leaves the config locked, and this node may fail before it learns the outcome.
  if (restart) task.undo(finishContainerUndo, { vmid });
  await takeOver(services, 'lxc', origin, file, task.user, task.signal, restart);
  task.keep(restart ? { name: finishContainerUndo, args: { vmid } } : undefined);
  if (offer.awaitsRestart)
    recordOutage(
      services,
      vmid,
      msg`[application.exitedBeforeMigration] The program of the container had exited before its migration`,
    );
  try {
    if (restart) await startOnTarget(migration, offer, trees);
    else if (replication !== undefined) await removeReplicaMetadata(services.paths, replication);
    // Remove the replicas of volumes that were migrated to a different storage.
    await removeIfUnreferenced(services, vmid, copied).catch((error: unknown) => task.warn(textOf(error)));
  } catch (error) {
    // The source node owns the container again, so turn the local volumes back into a replica.
    if (replication !== undefined && replica) await writeReplica(services.paths, replication, replica);
    throw error;
  }
}

async function allocateTrees(
  services: GuestServices,
  vmid: number,
  volumes: readonly MovingTree[],
  task: TaskContext,
): Promise<PlacedTree[]> {
  const placed: PlacedTree[] = [];
  for (const { name, ...volume } of await withReplicaNames(services, vmid, volumes)) {
    const { key, volid, storage, format, size, room } = volume;
    const { capabilities } = await services.storage.driver(storage);
    const placedFormat = lxcDriver.volumes.copyFormat({ key, format }, capabilities, undefined);
    if (!placedFormat)
      throw new RyokanError(
        'unsupported',
        msg`[migration.noContainerFormat] storage '${storage}' on node '${services.settings.node}' has no format that containers can use. Choose another target storage`,
      );
    const source = { volid, name: '', content: 'rootdir', format, size, used: size } as const;
    const plan = {
      key,
      source,
      storage,
      name: placedFormat === format ? name : undefined,
      format: placedFormat,
      size: placedFormat === 'subvol' ? size : room,
    };
    const onPlaced = (created: string) => task.undo(settleCopyUndo, { vmid, volid: created });
    const created = await allocateCopyTarget(services, plan, vmid, task, onPlaced);
    // The root directory gets its owner and mode from the transferred files.
    if (placedFormat === 'raw') await initEmptyVolume(services, created.volid, 'raw', []);
    placed.push({ ...volume, placed: created.volid, placedFormat, placedSize: created.size });
  }
  return placed;
}

const withPlaced = (file: GuestConfigFile, trees: readonly PlacedTree[]): GuestConfigFile =>
  withPlacedVolumes(
    lxcDriver.config,
    file,
    new Map(
      trees.map(({ volid, placed, placedSize }) => [
        volid,
        { volid: placed, size: placedSize ? formatSize(placedSize) : undefined },
      ]),
    ),
  );

/**
 * Receives any number of sync passes from the source node. Resolves once the source reports completion and
 * the data is on disk.
 */
async function receiveTrees(
  services: GuestServices,
  vmid: number,
  trees: readonly PlacedTree[],
  { source, network }: ContainerOffer,
  signal: AbortSignal,
): Promise<void> {
  const { server, address } = await listenForNode(await migrationAddress(services, source, network));
  const incoming = trees.map(({ key, placed, placedFormat }) => ({
    key,
    volid: placed,
    format: placedFormat,
  }));
  try {
    await withTreeReceiver(services, server, incoming, signal, async (drain) => {
      announceTargetEndpoint(services.paths, vmid, address);
      await waitUntil(() => isSent(services.paths, vmid), { intervalMs: pollIntervalMs, signal });
      await drain();
    });
  } finally {
    server.close();
  }
}

/**
 * Starts the container after the takeover. The config stays locked until the container is running, so that a
 * container that fails to start can be handed back to the source node.
 */
async function startOnTarget(
  { services, lock, origin, task }: IncomingMigration,
  { source }: ContainerOffer,
  trees: readonly PlacedTree[],
): Promise<void> {
  const { vmid, file } = origin;
  const { store, settings } = services;
  holdRunningShare(services, vmid, { wasRunning: true });
  try {
    await startContainer(services, lock, { skiplock: true }, task);
  } catch (error) {
    // A start can fail after the container's processes have begun to run, and the source restarts it at once.
    await lxcDriver.lifecycle.kill(services, vmid, task);
    await handOver(store, { type: 'lxc', vmid, from: settings.node, to: source }, task.user, () => file);
    for (const { placed } of trees) await removeVolumeIfExists(services, placed, 'created-by-task');
    throw error;
  }
  await updateGuestConfigFile(services, vmid, task.user, withoutConfigLock);
  task.keep();
}
