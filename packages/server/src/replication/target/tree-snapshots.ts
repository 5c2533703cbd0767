/**
 * Takes storage snapshots of a container replica as a checkpoint before a run. The checkpoint is kept until
 * all file trees have arrived. An interrupted run is rolled back to the checkpoint, so that the replica
 * always matches one point in time. A volume that has the sync point of that time needs no other checkpoint.
 */

import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { driverOf, hasSnapshot } from '../../guests/core/snapshots/operations.ts';
import { keepsSnapshots } from '../../storage/core/volumes.ts';
import type { ReplicaSnapshot } from '../../transfer/increment/format.ts';
import { isPointOf, removeSyncPoints, streamedVolume, syncPointName } from '../lxc/sync-points.ts';
import { hasDisk, removeReplicaSnapshots } from './snapshots.ts';

const snapshotOf = (job: string): string => `replica-${job}`;

/** Returns true if the volume supports the snapshots needed for a checkpoint. */
export async function supportsReplicaCheckpoint({ storage }: GuestServices, volid: string): Promise<boolean> {
  const { capabilities } = await storage.driver(parseVolumeId(volid).storage);
  const { format } = await storage.info(volid);
  return keepsSnapshots(capabilities, format);
}

/** The fields of the replica's record from before the run. */
interface CheckpointState {
  readonly volumes: readonly string[];
  readonly moments: readonly string[];
  readonly unfinished?: readonly string[];
  readonly snapshots?: readonly ReplicaSnapshot[];
}

export async function createReplicaCheckpoint(
  services: GuestServices,
  job: string,
  { volumes, unfinished = [], moments }: CheckpointState,
): Promise<void> {
  const point = syncPointName(job, moments[0]);
  for (const volid of volumes) {
    if (unfinished.includes(volid) || (await hasSyncPoint(services, volid, point))) continue;
    const { driver, name } = await driverOf(services, volid);
    if (!(await hasSnapshot(services, volid, snapshotOf(job))))
      await driver.snapshotCreate(name, snapshotOf(job));
  }
}

async function hasSyncPoint(services: GuestServices, volid: string, point: string): Promise<boolean> {
  return (await streamedVolume(services, volid))?.snapshots.some(({ name }) => name === point) ?? false;
}

/** Rolls the volumes back to their checkpoint, if they have one. Idempotent. */
export async function rollBackToReplicaCheckpoint(
  services: GuestServices,
  job: string,
  { volumes, moments, snapshots = [] }: CheckpointState,
): Promise<void> {
  const point = syncPointName(job, moments[0]);
  const isNew = (volid: string, name: string) =>
    name !== snapshotOf(job) &&
    !snapshots.some((snapshot) => snapshot.name === name && hasDisk(snapshot, volid));
  for (const volid of volumes) {
    // Some storages can only roll back to the most recent snapshot.
    await removeReplicaSnapshots(services, volid, (name) => isNew(volid, name));
    const { driver, name } = await driverOf(services, volid);
    if (await hasSnapshot(services, volid, snapshotOf(job)))
      await driver.snapshotRollback(name, snapshotOf(job), { mayConsume: true });
    else if (await hasSyncPoint(services, volid, point))
      await driver.snapshotStreams?.restorePoint(name, point);
    else continue;
    await removeSyncPoints(services, volid, (other) => isPointOf(job, other) && other !== point);
  }
  await removeReplicaCheckpoint(services, job, volumes);
}

export async function removeReplicaCheckpoint(
  services: GuestServices,
  job: string,
  volids: readonly string[],
): Promise<void> {
  for (const volid of volids) {
    if (!(await hasSnapshot(services, volid, snapshotOf(job)))) continue;
    const { driver, name } = await driverOf(services, volid);
    await driver.snapshotDelete(name, snapshotOf(job));
  }
}
