/** Promotes a replica to the guest itself after the guest's node has failed. */

import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { parseVolumeId, withoutBase } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { readMembers } from '../../cluster/members-document.ts';
import type { GuestConfigFile } from '../../guests/core/config/config-file.ts';
import { renameVolumes } from '../../guests/core/copy/volume-switch.ts';
import type { GuestDriver } from '../../guests/core/driver.ts';
import type { ChangeContext, GuestServices } from '../../guests/core/guest-services.ts';
import { lockOf, readGuest, updateGuestConfigFile } from '../../guests/core/guest-store.ts';
import { currentIdentity } from '../../guests/core/identity.ts';
import { attachedVolumesIn, volumeExists } from '../../guests/core/owned-volumes.ts';
import { sectionOf, withoutSnapshot } from '../../guests/core/snapshots/section.ts';
import { findWriteConflict, imageAccess } from '../../guests/core/snapshots/shared-disks.ts';
import { guestDriver } from '../../guests/drivers.ts';
import { SetAsideRecords } from '../../storage/deletion/set-aside-records.ts';
import { areDifferentGuests, maxClockDifferenceMs } from '../jobs.ts';
import { preserveNewerData } from './newer-data.ts';
import { modifiedVolumes, orphanReason, setReplicaAside, warnSetAside } from './ownership.ts';
import { removeReplicaVolume } from './removal.ts';
import {
  isReplicaVolumeComplete,
  localReplicaJobs,
  mergeIncrement,
  type Replica,
  readReplica,
  removeReplicaMetadata,
  replicaLock,
} from './replica.ts';
import { correctReplicaSizes } from './replica-sizes.ts';
import { detachSavedMemory } from './saved-memory.ts';
import { disksIn, removeReplicaSnapshots, withLocalVolumeIds } from './snapshots.ts';

/**
 * Promotes the guest's replica on this node. Merges the last increment if it is complete, and updates the
 * config to match the replica. The caller must hold the guest lock. Does nothing if there is no replica.
 */
export async function promoteReplica(
  services: GuestServices,
  vmid: number,
  task: Pick<ChangeContext, 'signal' | 'undo' | 'warn'>,
): Promise<void> {
  const { paths, locks } = services;
  for (const job of localReplicaJobs(paths)) {
    if (readReplica(paths, job)?.vmid !== vmid) continue;
    // Taking the lock ends a run that still waits for the failed node.
    await locks.with(replicaLock(job), () => promote(services, job, task), { signal: task.signal });
  }
}

async function promote(
  services: GuestServices,
  job: string,
  task: Pick<ChangeContext, 'signal' | 'undo' | 'warn'>,
): Promise<void> {
  const { paths, store } = services;
  await warnOfForeignWrites(services, job, task);
  await mergeIncrement(services, job, task);
  const replica = readReplica(paths, job);
  // A migration that is still in progress adapts the config itself.
  if (replica && !(replica.isTaken && lockOf(services, replica.vmid) === 'migrate')) {
    const isUsed = usesVolume(services, replica.vmid);
    // A guest that uses none of the volumes did not come from this replica, even if there is no uid to compare.
    const isOrphaned =
      replica.isOrphaned === true ||
      areDifferentGuests(replica.guest?.uid, currentIdentity(store, replica.vmid)?.uid) ||
      !replica.volumes.some(isUsed);
    await syncConfigWithReplica(services, { ...replica, isOrphaned }, task);
    await detachSavedMemory(services, replica, task);
    if (isOrphaned) await setReplicaAside(services, replica, orphanReason(job));
    // `isTaken` does not prove a completed migration. The source node may have failed in the middle of one.
    else await preserveNewerData(services, job, replica);
    // The replica may have been set aside as an orphan, or in an earlier failover to another node.
    for (const { storage, name } of isOrphaned && !replica.isOrphaned
      ? []
      : replica.volumes.filter(isUsed).map(parseVolumeId))
      await new SetAsideRecords(store, services.settings.node, services.storage.config(storage)).drop(name);
  }
  await removeReplicaMetadata(paths, job);
}

/** A modified replica is still used, because it is the only copy that the guest can reach. */
async function warnOfForeignWrites(
  services: GuestServices,
  job: string,
  task: Pick<ChangeContext, 'warn'>,
): Promise<void> {
  const replica = readReplica(services.paths, job);
  if (!replica) return;
  for (const volid of (await modifiedVolumes(services, replica)).filter(usesVolume(services, replica.vmid)))
    task.warn(
      msg`[replication.copyModified] Volume '${volid}' was modified on this node after its last replication. Check the guest's data`,
    );
}

async function syncConfigWithReplica(
  services: GuestServices,
  replica: Replica,
  task: Pick<ChangeContext, 'warn'>,
): Promise<void> {
  const { vmid, volumes } = replica;
  const driver = guestDriver(services, vmid);
  const { file } = readGuest(services.store, driver.type, services.settings.node, vmid);
  const broken = attachedVolumesIn(file.properties, driver.config).find(
    ({ volid }) =>
      volumes.includes(withoutBase(volid)) && !isReplicaVolumeComplete(replica, withoutBase(volid)),
  );
  if (broken)
    throw new RyokanError(
      'state',
      msg`[replication.copyNotWhole] the copy of disk ${broken.key} of ${driver.label} ${vmid} is incomplete: its replication was interrupted. Migrate the guest back to the node that it was on, or restore it from a backup`,
    );
  const lost = lostSnapshots(driver, file, replica);
  const kept = snapshotsToKeep(services, file, replica);
  for (const name of lost) {
    // Disks on shared storage still have the lost snapshot, so remove it from them too.
    for (const { volid } of disksIn(driver, sectionOf(file, name))) {
      const conflict = await findWriteConflict(services, volid, imageAccess(driver, vmid));
      if (conflict)
        task.warn(msg`[snapshot.kept] failed to remove the snapshot of '${volid}': ${textOf(conflict)}`);
      else
        await removeReplicaSnapshots(
          services,
          volid,
          (snapshot) => snapshot === name && !kept.includes(name),
        );
    }
    task.warn(
      msg`[replication.snapshotLost] Snapshot '${name}' of ${driver.label} ${vmid} was taken after the last replication, and no longer exists`,
    );
  }
  const pruned = lost.reduce(withoutSnapshot, file);
  const present: string[] = [];
  for (const volid of volumes) if (await volumeExists(services, volid)) present.push(volid);
  const described = await withLocalVolumeIds(services, driver, pruned, present);
  // An orphaned replica may come from another guest that had this VMID. The current config does not list that
  // guest's disks and snapshots, so skip the cleanup below.
  if (replica.isOrphaned) return updateGuestConfigFile(services, vmid, 'replication', () => described);
  // Remove the snapshots that were deleted on the source after the last replication.
  for (const volid of present)
    await removeReplicaSnapshots(
      services,
      volid,
      (name) => !(name in pruned.snapshots || kept.includes(name)),
    );
  for (const name of kept)
    task.warn(
      msg`[replication.snapshotUnlisted] The disks of ${driver.label} ${vmid} have a snapshot '${name}' that its configuration does not list. It is kept, because the configuration may be from an older backup. Use the tools of the storage to read or remove it`,
    );
  await updateGuestConfigFile(services, vmid, 'replication', () => described);
  await correctReplicaSizes(services, vmid, present, task).catch((error: unknown) =>
    task.warn(textOf(error)),
  );
  await setUnlistedAside(services, replica, task).catch((error: unknown) => task.warn(textOf(error)));
}

/**
 * Returns the replica's snapshots that the config does not list, unless the user must have deleted them. That is
 * certain only if the config has not been restored since the snapshot. A node that has left its cluster cannot tell.
 */
function snapshotsToKeep({ store }: GuestServices, file: GuestConfigFile, replica: Replica): string[] {
  const members = readMembers(store);
  const restoreTimeMs = members ? (members.restored?.time ?? 0) : Number.POSITIVE_INFINITY;
  return (replica.snapshots ?? [])
    .filter(({ name, time }) => Number(file.snapshots[name]?.snaptime ?? -1) !== time)
    .filter(({ time }) => time * 1000 < restoreTimeMs + maxClockDifferenceMs)
    .map(({ name }) => name);
}

/**
 * Sets aside the replica volumes that the guest does not reference. The config may be from a backup that is older than
 * the disk, or the disk may have been reassigned, so the replica can be its last copy.
 */
async function setUnlistedAside(
  services: GuestServices,
  replica: Replica,
  task: Pick<ChangeContext, 'warn'>,
): Promise<void> {
  const isUsed = usesVolume(services, replica.vmid);
  const volumes = replica.volumes.filter((volid) => !isUsed(volid));
  const reason = msg`[replication.asideUnlisted] Copy of a disk that was not in the configuration of guest ${replica.vmid} at a failover. It may be the last copy of its data`;
  for (const volid of await setReplicaAside(services, { ...replica, volumes }, reason, { freeName: true }))
    warnSetAside(task, volid, reason);
}

/** Removes the replica volumes that the guest does not reference. The guest must now belong to this node. */
export async function removeIfUnreferenced(
  services: GuestServices,
  vmid: number,
  volids: readonly string[],
): Promise<void> {
  if (volids.length === 0) return;
  const isUsed = usesVolume(services, vmid);
  for (const volid of volids) if (!isUsed(volid)) await removeReplicaVolume(services, volid);
}

/** Returns a test for whether a local guest or one of its snapshots references a replica volume. */
export function usesVolume(services: GuestServices, vmid: number): (volid: string) => boolean {
  const driver = guestDriver(services, vmid);
  const { file } = readGuest(services.store, driver.type, services.settings.node, vmid);
  const plain = renameVolumes(driver.config, file, withoutBase);
  const memory = Object.values(file.snapshots).map(({ vmstate }) => vmstate);
  return (volid) => driver.config.referencesVolume(plain, volid) || memory.includes(volid);
}

/** Returns the snapshots in the config that are missing from the replica or are incomplete. */
export function lostSnapshots(
  driver: GuestDriver,
  { snapshots }: Pick<GuestConfigFile, 'snapshots'>,
  { volumes, snapshots: copied = [] }: Pick<Replica, 'volumes' | 'snapshots'>,
): string[] {
  return Object.entries(snapshots).flatMap(([name, section]) => {
    const isHere = copied.some(
      (snapshot) => snapshot.name === name && snapshot.time === Number(section.snaptime),
    );
    const isOfCopy = disksIn(driver, section).some(({ volid }) => volumes.includes(volid));
    return isOfCopy && (!isHere || section.snapstate !== undefined) ? [name] : [];
  });
}
