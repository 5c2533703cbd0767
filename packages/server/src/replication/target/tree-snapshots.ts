/**
 * Takes storage snapshots of a container replica as a checkpoint before a run. The checkpoint is kept until
 * all file trees have arrived. An interrupted run is rolled back to the checkpoint, so that the replica
 * always matches one point in time.
 */
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { driverOf, hasSnapshot } from '../../guests/core/snapshots/operations.ts';
import { hasDisk, type ReplicaSnapshot, removeReplicaSnapshots } from './snapshots.ts';

const snapshotOf = (job: string): string => `replica-${job}`;

/** Returns true if the volume supports the snapshots needed for a checkpoint. */
export async function supportsReplicaCheckpoint({ storage }: GuestServices, volid: string): Promise<boolean> {
  const { capabilities } = await storage.driver(parseVolumeId(volid).storage);
  const { format } = await storage.info(volid);
  return capabilities.snapshot.includes(format);
}

export async function createReplicaCheckpoint(
  services: GuestServices,
  job: string,
  volids: readonly string[],
): Promise<void> {
  for (const volid of volids) {
    const { driver, name } = await driverOf(services, volid);
    if (!(await hasSnapshot(services, volid, snapshotOf(job))))
      await driver.snapshotCreate(name, snapshotOf(job));
  }
}

/**
 * Rolls the volumes back to their checkpoint. Idempotent, because volumes without a checkpoint are skipped.
 * `snapshots` lists the guest snapshots that the replica had before the run.
 */
export async function rollBackToReplicaCheckpoint(
  services: GuestServices,
  job: string,
  volids: readonly string[],
  snapshots: readonly ReplicaSnapshot[],
): Promise<void> {
  const isNew = (volid: string, name: string) =>
    name !== snapshotOf(job) &&
    !snapshots.some((snapshot) => snapshot.name === name && hasDisk(snapshot, volid));
  for (const volid of volids) {
    if (!(await hasSnapshot(services, volid, snapshotOf(job)))) continue;
    // Some storages can only roll back to the most recent snapshot.
    await removeReplicaSnapshots(services, volid, (name) => isNew(volid, name));
    const { driver, name } = await driverOf(services, volid);
    await driver.snapshotRollback(name, snapshotOf(job));
  }
  await removeReplicaCheckpoint(services, job, volids);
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
