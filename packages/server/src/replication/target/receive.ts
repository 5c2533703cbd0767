/** Target side of a replication run, for both guest types. Creates volumes that match the source's. */

import { textOf } from '@ryokan/api/errors.ts';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { guestOwner, requireGuestOwner } from '../../guests/core/guest-store.ts';
import { volumeExists } from '../../guests/core/owned-volumes.ts';
import { findReference } from '../../guests/core/undo-volume.ts';
import type { TaskContext } from '../../tasks/task.ts';
import type { ReplicaSnapshot } from '../../transfer/increment/format.ts';
import { clusterPeer, withPeerWatch } from '../../transfer/peer-watch.ts';
import { backgroundRun } from '../give-way.ts';
import { offeredType, type ReplicaOffer, type ReplicaVolume } from '../protocol.ts';
import { replicationStrategies } from '../strategies.ts';
import type { IncomingReplica } from '../strategy.ts';
import { claimVolumes } from './claim-volumes.ts';
import { recordModificationTimes } from './ownership.ts';
import { removeReplicaVolume } from './removal.ts';
import { isReplicaVolumeComplete, type Replica, readReplica, replicaLock, writeReplica } from './replica.ts';
import { hasDisk, isSameReplicaSnapshot, removeReplicaSnapshots, volumesIn } from './snapshots.ts';

/** Maximum time to wait for an outgoing migration of the guest to turn its volumes into the replica. */
const lockTimeoutMs = 60_000;

export async function receiveReplica(
  services: GuestServices,
  job: string,
  offer: ReplicaOffer,
  task: TaskContext,
): Promise<void> {
  const { store, locks } = services;
  const type = offeredType(offer);
  const receive = async (task: TaskContext) => {
    const { replica, fresh } = await prepareReplicaVolumes(services, job, offer, task);
    try {
      await replicationStrategies[type].receive({ services, job, offer, replica, fresh, task });
      await removeObsoleteVolumes(services, job, offer, task);
    } finally {
      await recordModificationTimes(services, job, type);
    }
  };
  const source = clusterPeer(store, offer.source ?? requireGuestOwner(store, offer.vmid).node);
  // The run gives way to a failover, and to a newer run after the source has given up on this one.
  const { onWanted, run } = backgroundRun(task);
  const work = () =>
    run((task) => withPeerWatch(source, task.signal, ({ signal }) => receive({ ...task, signal })));
  await locks.with(replicaLock(job), work, { signal: task.signal, timeout: lockTimeoutMs, onWanted });
}

/** Removes the volumes that the guest no longer has from the replica, except those in `kept`. */
export async function removeObsoleteVolumes(
  services: GuestServices,
  job: string,
  offer: ReplicaOffer,
  task: TaskContext,
  kept: readonly string[] = [],
): Promise<void> {
  const isWanted = (volid: string) =>
    kept.includes(volid) || offer.volumes.some((one) => one.volid === volid);
  const replica = readReplica(services.paths, job);
  if (!replica || replica.volumes.every(isWanted)) return;
  for (const volid of replica.volumes.filter((volid) => !isWanted(volid)))
    await removeReplicaVolume(services, volid).catch((error: unknown) => task.warn(textOf(error)));
  await writeReplica(services.paths, job, { ...replica, volumes: replica.volumes.filter(isWanted) });
}

/**
 * Returns the volumes that the guest no longer has, but that must stay until the run has ended. A disk that was moved
 * or renamed arrives as a new volume, and until that is complete, the old volume is the disk's only copy.
 */
function volumesBeingReplaced({ volumes }: ReplicaOffer, known: Replica | undefined): string[] {
  const volids = volumes.map(({ volid }) => volid);
  if (!known || volids.every((volid) => isReplicaVolumeComplete(known, volid))) return [];
  return known.volumes.filter((volid) => !volids.includes(volid) && isReplicaVolumeComplete(known, volid));
}

/** Creates missing volumes, and removes the snapshots and, if that is safe already, the volumes that the guest no longer has. */
export async function prepareReplicaVolumes(
  services: GuestServices,
  job: string,
  offer: ReplicaOffer,
  task: TaskContext,
): Promise<Pick<IncomingReplica, 'replica' | 'fresh'>> {
  const { vmid, volumes } = offer;
  const { store, settings, paths } = services;
  if (guestOwner(store, vmid)?.node === settings.node) throw new Error(`guest ${vmid} belongs to this node`);
  await claimVolumes(services, job, offer, task);
  const known = readReplica(paths, job);
  // An interrupted run rolls container volumes back, so a volume that a local guest uses must leave the replica.
  const replaced = volumesBeingReplaced(offer, known).filter(
    (volid) => !findReference(services, volid, false, undefined),
  );
  await removeObsoleteVolumes(services, job, offer, task, replaced);
  const fresh: string[] = [];
  for (const volume of volumes) {
    if (await volumeExists(services, volume.volid)) continue;
    await createVolume(services, offer, volume, task);
    fresh.push(volume.key);
  }
  const wanted = replicaFor(offer, known, fresh);
  const replica = { ...wanted, volumes: [...wanted.volumes, ...replaced] };
  await writeReplica(paths, job, replica);
  // The volumes are recorded, so a later failure keeps them for the next run.
  task.keep();
  for (const { key, volid } of volumes) {
    const isLeft = replica.unfinished?.includes(volid) && !fresh.includes(key);
    if (!isLeft && replica.snapshots?.length === known?.snapshots?.length) continue;
    const isWanted = (name: string) =>
      replica.snapshots?.some((snapshot) => snapshot.name === name && hasDisk(snapshot, volid));
    await removeReplicaSnapshots(services, volid, (name) => !isWanted(name));
  }
  return { replica, fresh };
}

/**
 * Returns the part of an existing replica that is still valid for this run. `fresh` lists the keys of newly
 * created volumes.
 */
export function replicaFor(
  { vmid, guest, volumes, snapshots: wanted }: ReplicaOffer,
  known: Replica | undefined,
  fresh: readonly string[],
): Replica {
  const unfinished = volumes.flatMap(({ key, volid }) =>
    known && !fresh.includes(key) && isReplicaVolumeComplete(known, volid) ? [] : [volid],
  );
  const before = known?.snapshots ?? [];
  const snapshots = before.filter(
    (snapshot) =>
      wanted.some((other) => isSameReplicaSnapshot(snapshot, other)) &&
      !volumesIn(snapshot).some((volid) => unfinished.includes(volid)),
  );
  // A snapshot that is older than the replica may have to be sent again. Recent changes are not enough to
  // rebuild such a snapshot. In that case, drop the known points in time to force a full comparison.
  const isOld = ({ name, time }: ReplicaSnapshot) =>
    known?.snapshots === undefined ||
    before.some((existing) => existing.name === name && existing.time === time);
  const resendsOldSnapshot = wanted.some(
    (snapshot) => isOld(snapshot) && !snapshots.some((other) => isSameReplicaSnapshot(snapshot, other)),
  );
  return {
    vmid,
    ...(guest ? { guest } : {}),
    volumes: volumes.map(({ volid }) => volid),
    unfinished,
    snapshots,
    moments: resendsOldSnapshot ? [] : (known?.moments ?? []),
  };
}

async function createVolume(
  { storage }: GuestServices,
  { vmid, snapshots }: ReplicaOffer,
  { volid, format, size }: ReplicaVolume,
  task: TaskContext,
): Promise<void> {
  const { storage: storageId, name } = parseVolumeId(volid);
  // Start with the size that the volume had in its oldest snapshot.
  const first = snapshots.flatMap(({ disks }) => disks.filter((disk) => disk.volid === volid))[0];
  const created = await storage.allocate(storageId, {
    vmid,
    format,
    size: first?.size || size,
    name: name.slice(name.lastIndexOf('/') + 1),
    onPlaced: (placed) => task.undo('volume.remove', { volid: placed }),
  });
  task.log(msg`[storage.volumeCreated] created volume '${created}'`);
}
