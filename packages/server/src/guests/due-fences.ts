/**
 * Carries out a due storage fence before anything opens, changes or frees its volume. No lock is needed: every new user
 * of the volume removes the entry first, so a client that was found before a quorum has confirmed the entry is an old one.
 */
import { messageOf, RyokanError, textOf } from '@ryokan/api/errors.ts';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { isInDryRun } from '../config-store/dry-run.ts';
import type { ConfigStore, Write } from '../config-store/store.ts';
import {
  completeDueFences,
  dueFencesOf,
  dueFenceWrites,
} from '../storage/core/activation/due-fence-records.ts';
import type { VolumeUse } from '../storage/core/activation/fence-gate.ts';
import { fileNameOf } from '../storage/deletion/staged-volumes.ts';
import {
  configLines,
  findVolumeUsers,
  isAttached,
  type VolumeUser,
} from '../storage/deletion/volume-users.ts';
import { usersOfVolume } from '../storage/hardware/san/reservations.ts';
import { salvageConfigFile } from './core/config/config-file.ts';
import { tolerantReader } from './core/copy/tolerated-fences.ts';
import type { GuestServices } from './core/guest-services.ts';
import { claimPath, type GuestType, guestOwner } from './core/guest-store.ts';
import { epochOf } from './core/ha-start.ts';
import { attachedVolumesIn, volumeExists } from './core/owned-volumes.ts';
import { currentUsers } from './core/snapshots/shared-disks.ts';
import { attachedVolids, fenceVolumes } from './core/storage-fencing.ts';
import { guestDriver, guestDrivers, isGuestRunning } from './drivers.ts';

/** Returns the writes that make a fence due for the disks in the config that a guest had on a failed node. */
export function fenceWritesFor(
  store: Pick<ConfigStore, 'get' | 'list'>,
  vmid: number,
  type: GuestType,
  config: string,
): Write[] {
  const { properties, pending } = salvageConfigFile(config).file;
  // A template has no queued writes. A fence would only lock out the clones that are reading its disks.
  if (properties.template === '1') return [];
  // A disk is still pending during its hotplug.
  const volids = [properties, pending.properties]
    .flatMap((section) => attachedVolumesIn(section, guestDrivers[type].config))
    .map(({ volid }) => volid);
  return dueFenceWrites(store, vmid, volids, (volid) => mayBeShared(store, vmid, volid));
}

/** Compares only the name of the image, because another guest can refer to it by another storage or by its path. */
function mayBeShared(store: Pick<ConfigStore, 'list'>, vmid: number, volid: string): boolean {
  const name = fileNameOf(volid);
  for (const { vmid: other, section, key, line } of configLines(store))
    if (
      other !== vmid &&
      line.includes(name) &&
      [undefined, 'PENDING'].includes(section) &&
      !key?.startsWith('unused')
    )
      return true;
  return false;
}

/** Implements `FenceGate`. */
export async function fenceBeforeUse(services: GuestServices, volid: string, use: VolumeUse): Promise<void> {
  if (dueFencesOf(services.store, volid).length === 0 || isInDryRun()) return;
  const reader = tolerantReader();
  // Late writes to a LUN land in whichever volume has the space by then. Ceph never gives the objects of an image to another.
  const mayContinue = use === 'space' ? usersOfVolume(services, volid).length === 0 : reader !== undefined;
  if (mayContinue && reader?.failed.has(volid)) return;
  try {
    await fenceIfDue(services, volid);
  } catch (error) {
    if (!mayContinue) throw error;
    services.log.warn({ volid, reason: messageOf(error) }, 'a volume is used although its fence has failed');
    reader?.failed.add(volid);
    reader?.task.warn(textOf(error));
  }
}

/** Lets a task that changes all disks of a guest fail before it has changed the first. */
export async function fenceAttachedIfDue(services: GuestServices, vmid: number): Promise<void> {
  for (const volid of attachedVolids(services, guestDriver(services, vmid).config, vmid))
    await fenceIfDue(services, volid);
}

/** Returns the guests whose current config attaches the volume. */
export const guestsWithVolume = (services: GuestServices, volid: string) =>
  findVolumeUsers(services, volid).filter(
    (user) => user.section === undefined && user.isSameVolume && isAttached(user),
  );

/** Throws if the fence is due and fails. It gives up without an error as soon as `isWanted` returns false. */
export async function fenceIfDue(
  services: GuestServices,
  volid: string,
  isWanted = () => true,
): Promise<void> {
  const { store } = services;
  const isDue = () => dueFencesOf(store, volid).length > 0 && isWanted() && !mayBeInUse(services, volid);
  if (!isDue()) return;
  const fences = dueFencesOf(store, volid);
  const claim = async () => {
    if (!isDue()) throw new RyokanError('conflict', `the fence of '${volid}' is no longer due`);
    assertMayFenceHere(services, volid);
  };
  const confirm = async () => {
    await claim();
    const vmids = guestsWithVolume(services, volid).map(({ vmid }) => vmid);
    const claims = vmids.map((vmid) => ({ path: claimPath(vmid), revision: epochOf(store, vmid) }));
    const records = dueFencesOf(store, volid).map(({ record }) => record);
    await store.commit([...records, ...claims], []);
  };
  try {
    await fenceVolumes(services, [volid], { claim, confirm });
  } catch (error) {
    if (!isDue()) return;
    if (await volumeExists(services, volid).catch(() => true)) throw error;
  }
  await completeDueFences(services, fences);
}

/**
 * Returns whether the fence could hit the client of a running guest. An entry can outlast a start, as one without a
 * quorum, and only the guest's own node knows whether it runs.
 */
function mayBeInUse(services: GuestServices, volid: string): boolean {
  const { store, settings, paths } = services;
  const fences = dueFencesOf(store, volid);
  const runsWithoutConfig = (vmid: number) => !guestOwner(store, vmid) && isGuestRunning(paths, vmid);
  // If the volume had one guest at the takeover, the gates have kept out every guest that has attached it since.
  // Skipping the fence would then let a guest of this node write beside the failed node.
  const isGated =
    fences.some(({ wasShared }) => !wasShared) &&
    currentUsers(services, volid).some(({ node }) => node === settings.node);
  const mayHaveOpen = ({ node, vmid }: VolumeUser) =>
    node === settings.node ? isGuestRunning(paths, vmid) : !isGated;
  return (
    fences.some(({ vmid }) => runsWithoutConfig(vmid)) || guestsWithVolume(services, volid).some(mayHaveOpen)
  );
}

/**
 * Throws if only another node can blocklist the clients of a Ceph image, because its guest may have started without
 * removing the entry. Any node can fence a LUN, since a lockout spares the nodes that are online.
 */
function assertMayFenceHere(services: GuestServices, volid: string): void {
  const { store, settings, storage } = services;
  if (storage.config(parseVolumeId(volid).storage).type !== 'rbd') return;
  const takenOver = dueFencesOf(store, volid).flatMap(({ vmid, wasShared }) => (wasShared ? [] : vmid));
  const users = guestsWithVolume(services, volid);
  const other = users.find(({ node }) => node !== settings.node);
  if (!other || users.some(({ node, vmid }) => node === settings.node && takenOver.includes(vmid))) return;
  throw new RyokanError(
    'state',
    msg`[ha.fenceDueElsewhere] a failed node may still write to the disk '${volid}', and cannot be locked out from here while guest ${other.vmid} on node '${other.node}' has the disk attached. Detach it from that guest first`,
  );
}
