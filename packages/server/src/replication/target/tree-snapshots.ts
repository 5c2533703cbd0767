/**
 * The state of a container's copy before a run: kept by snapshots on the target's storages until all trees of the run are there. A run that
 * breaks off is taken back by them, so that the copy always shows one moment.
 */
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { driverOf, hasSnapshot } from '../../guests/core/snapshots/operations.ts';
import { hasDisk, type ReplicaSnapshot, removeFromCopy } from './snapshots.ts';

const snapshotOf = (job: string): string => `replica-${job}`;

/** Can its copy be taken back there? */
export async function keepsStates({ storage }: GuestServices, volid: string): Promise<boolean> {
  const { capabilities } = await storage.driver(parseVolumeId(volid).storage);
  const { format } = await storage.info(volid);
  return capabilities.snapshot.includes(format);
}

export async function keepState(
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

/** Safe to repeat: a volume without such a snapshot stays as it is. `snapshots`: those of the guest that the copy had before. */
export async function takeBackState(
  services: GuestServices,
  job: string,
  volids: readonly string[],
  snapshots: readonly ReplicaSnapshot[],
): Promise<void> {
  const isNew = (volid: string, name: string) =>
    name !== snapshotOf(job) && !snapshots.some((one) => one.name === name && hasDisk(one, volid));
  for (const volid of volids) {
    if (!(await hasSnapshot(services, volid, snapshotOf(job)))) continue;
    // Some storages go back to nothing but the newest.
    await removeFromCopy(services, volid, (name) => isNew(volid, name));
    const { driver, name } = await driverOf(services, volid);
    await driver.snapshotRollback(name, snapshotOf(job));
  }
  await forgetState(services, job, volids);
}

export async function forgetState(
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
