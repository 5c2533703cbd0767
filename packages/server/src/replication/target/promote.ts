/** Promotes a replica to the guest itself after the guest's node has failed. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { withoutBase } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import type { GuestConfigFile } from '../../guests/core/config/config-file.ts';
import { renameVolumes } from '../../guests/core/copy/volume-switch.ts';
import type { GuestKind } from '../../guests/core/guest-kind.ts';
import type { ChangeContext, GuestServices } from '../../guests/core/guest-services.ts';
import { changeFile, readGuest } from '../../guests/core/guest-store.ts';
import { removeIfThere, volumeExists } from '../../guests/core/owned-volumes.ts';
import { sectionOf, withoutSnapshot } from '../../guests/core/snapshots/section.ts';
import { kindOf } from '../../guests/guest-kinds.ts';
import {
  forgetReplica,
  isWhole,
  mergeIncrement,
  type Replica,
  readReplica,
  replicasHere,
} from './replica.ts';
import { disksIn, namedAsHere, removeFromCopy } from './snapshots.ts';

/**
 * Promotes the guest's replica on this node. Merges the last increment if it is complete, and updates the
 * config to match the replica. The caller must hold the guest lock. Does nothing if there is no replica.
 */
export async function adoptReplica(
  services: GuestServices,
  vmid: number,
  task: Pick<ChangeContext, 'signal' | 'undo' | 'warn'>,
): Promise<void> {
  const { paths } = services;
  for (const job of replicasHere(paths)) {
    if (readReplica(paths, job)?.vmid !== vmid) continue;
    await mergeIncrement(services, job, task);
    const replica = readReplica(paths, job);
    if (replica && !replica.isTaken) await describeCopy(services, replica, task);
    await forgetReplica(paths, job);
  }
}

async function describeCopy(
  services: GuestServices,
  replica: Replica,
  task: Pick<ChangeContext, 'warn'>,
): Promise<void> {
  const { vmid, volumes } = replica;
  const kind = kindOf(services, vmid);
  const { file } = readGuest(services.store, kind.type, services.settings.node, vmid);
  const broken = kind
    .disksOf(file.properties)
    .find(({ volid }) => volumes.includes(withoutBase(volid)) && !isWhole(replica, withoutBase(volid)));
  if (broken)
    throw new RyokanError(
      'state',
      msg(
        'replication.copyNotWhole',
      )`The copy of disk ${broken.key} of ${kind.label} ${vmid} is incomplete: its replication was interrupted. Migrate the guest back to the node that it was on, or restore it from a backup`,
    );
  const lost = lostSnapshots(kind, file, replica);
  for (const name of lost) {
    // Disks on shared storage still have the snapshot.
    for (const { volid } of disksIn(kind, sectionOf(file, name)))
      await removeFromCopy(services, volid, (one) => one === name);
    task.warn(
      msg(
        'replication.snapshotLost',
      )`Snapshot '${name}' of ${kind.label} ${vmid} was taken after the last replication, and no longer exists`,
    );
  }
  const left = lost.reduce(withoutSnapshot, file);
  const present: string[] = [];
  for (const volid of volumes) if (await volumeExists(services, volid)) present.push(volid);
  const described = await namedAsHere(services, kind, left, present);
  // An orphan may stem from another guest with this VMID, whose disks and snapshots this configuration does not list.
  if (replica.isOrphaned) return changeFile(services, vmid, 'replication', () => described);
  // Remove the snapshots that were deleted on the source after the last replication.
  for (const volid of present) await removeFromCopy(services, volid, (name) => !(name in left.snapshots));
  await changeFile(services, vmid, 'replication', () => described);
  await removeUnnamed(services, vmid, present);
}

/** Removes the replica volumes that the guest does not reference. The guest must now belong to this node. */
export async function removeUnnamed(
  services: GuestServices,
  vmid: number,
  volids: readonly string[],
): Promise<void> {
  if (volids.length === 0) return;
  const kind = kindOf(services, vmid);
  const { file } = readGuest(services.store, kind.type, services.settings.node, vmid);
  const plain = renameVolumes(kind, file, withoutBase);
  const memory = Object.values(file.snapshots).map(({ vmstate }) => vmstate);
  for (const volid of volids)
    if (!kind.namesAnywhere(plain, volid) && !memory.includes(volid)) await removeIfThere(services, volid);
}

/** Returns the snapshots in the config that are missing from the replica or are incomplete. */
export function lostSnapshots(
  kind: GuestKind,
  { snapshots }: Pick<GuestConfigFile, 'snapshots'>,
  { volumes, snapshots: copied = [] }: Pick<Replica, 'volumes' | 'snapshots'>,
): string[] {
  return Object.entries(snapshots).flatMap(([name, section]) => {
    const isHere = copied.some((one) => one.name === name && one.time === Number(section.snaptime));
    const isOfCopy = disksIn(kind, section).some(({ volid }) => volumes.includes(volid));
    return isOfCopy && (!isHere || section.snapstate !== undefined) ? [name] : [];
  });
}
