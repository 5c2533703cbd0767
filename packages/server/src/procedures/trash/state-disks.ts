/**
 * Finds the disks of a state in the trash. A state always returns in the images that kept it, and so on their
 * storages, wherever the guest's disks have been moved since.
 */
import { RyokanError } from '@ryokan/api/errors.ts';
import { withoutBase } from '@ryokan/api/schema/volume-id.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import { type GuestConfigFile, salvageConfigFile } from '../../guests/core/config/config-file.ts';
import type { GuestDriver } from '../../guests/core/driver.ts';
import { readGuest } from '../../guests/core/guest-store.ts';
import { attachedVolumesIn, volumesIn } from '../../guests/core/owned-volumes.ts';
import { hasSnapshot } from '../../guests/core/snapshots/operations.ts';
import { assertRollbackAffectsNoOther } from '../../guests/core/snapshots/shared-disks.ts';
import { guestDriver } from '../../guests/drivers.ts';
import type { Services } from '../../node/services.ts';
import { isShared } from '../../storage/core/config/storage-config.ts';
import { disksOf, type TrashEntry } from '../../storage/trash/entries.ts';
import { heldSnapshot } from '../../storage/trash/held.ts';
import { entriesWith, storageOf } from '../../storage/trash/trash.ts';
import { presentVmid } from './access.ts';

export const allVolumes = ({ config }: GuestDriver, { properties, pending, snapshots }: GuestConfigFile) =>
  [properties, pending.properties, ...Object.values(snapshots)].flatMap((section) =>
    volumesIn(section, config),
  );

/** Returns the entries of the guest's former disks in which `entry` holds its state. They return with it. */
export const trashedImagesOf = (services: Services, { held = [] }: TrashEntry, vmid: number): TrashEntry[] =>
  entriesWith(
    services,
    held.map(({ volid }) => volid),
  ).filter((disk) => disk.kind === 'disk' && !disk.unfinished && presentVmid(services.store, disk) === vmid);

/** Returns the present ID of each image with a snapshot of the entry, by its former ID. Throws if one cannot be used. */
export async function requireHeldDisks(
  services: Services,
  entry: TrashEntry,
  vmid: number,
  { acceptsTrashed = false } = {},
): Promise<Map<string, string>> {
  const driver = guestDriver(services, vmid);
  const own = allVolumes(driver, readGuest(services.store, driver.type, services.settings.node, vmid).file);
  const trashed = acceptsTrashed
    ? trashedImagesOf(services, entry, vmid).flatMap(({ volumes }) => volumes)
    : [];
  const names = new Map<string, string>();
  for (const held of entry.held ?? []) {
    const isHeld = (disk: { readonly volid: string }) => withoutBase(disk.volid) === held.volid;
    const volid = [...own, ...trashed].find(isHeld)?.volid;
    if (volid === undefined)
      throw new RyokanError(
        'state',
        msg`[trash.heldElsewhere] this state is stored inside '${held.volid}', which guest ${vmid} no longer has. First restore or reassign that disk`,
      );
    if (!(await hasSnapshot(services, volid, heldSnapshot(entry))))
      throw new RyokanError(
        'state',
        msg`[trash.heldGone] '${volid}' no longer contains the state of entry ${entry.id}`,
      );
    // The VMID in the name of a trashed image may be a former one. The image is checked once it is back in the guest.
    if (own.some(isHeld)) assertRollbackAffectsNoOther(services, vmid, volid);
    names.set(held.from, volid);
  }
  return names;
}

/** Describes each disk of the guest that is on another storage once the state is back. */
export function storageChanges(services: Services, entry: TrashEntry, vmid: number): Text[] {
  const driver = guestDriver(services, vmid);
  const { file } = readGuest(services.store, driver.type, services.settings.node, vmid);
  const present = attachedVolumesIn(file.properties, driver.config);
  const saved = attachedVolumesIn(salvageConfigFile(entry.config ?? '').file.properties, driver.config);
  // The restore leaves out any other disk of the saved config.
  const returning = new Set([
    ...disksOf(entry).map(({ from }) => from),
    ...allVolumes(driver, file).map(({ volid }) => withoutBase(volid)),
  ]);
  const shared = services.storage
    .configs()
    .filter(isShared)
    .map(({ storage }) => storage);
  return saved.flatMap((disk) => {
    const replaced = present.find(({ key }) => key === disk.key);
    if (!replaced || !returning.has(withoutBase(disk.volid))) return [];
    const [from, to] = [storageOf(replaced), storageOf(disk)];
    if (from === to) return [];
    return shared.includes(from) && !shared.includes(to)
      ? msg`[trash.storageChangeToLocal] ${disk.key} changes from the shared storage '${from}' back to the local storage '${to}', which HA cannot reach from other nodes`
      : msg`[trash.storageChange] ${disk.key} changes from storage '${from}' back to storage '${to}'`;
  });
}
