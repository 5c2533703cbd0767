/**
 * Carries out a due storage fence before anything opens, changes or frees its volume. No lock is needed: every new user
 * of the volume removes the entry first, so a client that was found before a quorum has confirmed the entry is an old one.
 */
import { messageOf, RyokanError, textOf } from '@ryokan/api/errors.ts';
import { isInDryRun } from '../config-store/dry-run.ts';
import type { ConfigStore, Write } from '../config-store/store.ts';
import { completeDueFences, dueFencesOf, dueFenceWrites } from '../storage/activation/due-fence-records.ts';
import type { VolumeUse } from '../storage/activation/fence-gate.ts';
import { findVolumeUsers, isAttached } from '../storage/deletion/volume-users.ts';
import { usersOfVolume } from '../storage/san/reservations.ts';
import { salvageConfigFile } from './core/config/config-file.ts';
import { tolerantReader } from './core/copy/tolerated-fences.ts';
import type { GuestServices } from './core/guest-services.ts';
import { claimPath, type GuestType, guestOwner } from './core/guest-store.ts';
import { epochOf } from './core/ha-start.ts';
import { attachedVolumesIn, volumeExists } from './core/owned-volumes.ts';
import { attachedVolids, fenceVolumes } from './core/storage-fencing.ts';
import { guestDriver, guestDrivers, isGuestRunning } from './drivers.ts';

/** Returns the writes that make a fence due for the disks in the config that a guest had on a failed node. */
export function fenceWritesFor(
  store: Pick<ConfigStore, 'get'>,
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
  return dueFenceWrites(store, vmid, volids);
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
  const runsWithoutConfig = (vmid: number) => !guestOwner(store, vmid) && isGuestRunning(paths, vmid);
  return (
    dueFencesOf(store, volid).some(({ vmid }) => runsWithoutConfig(vmid)) ||
    guestsWithVolume(services, volid).some(
      ({ node, vmid }) => node !== settings.node || isGuestRunning(paths, vmid),
    )
  );
}
