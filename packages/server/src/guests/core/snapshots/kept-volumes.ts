/**
 * Keeps volumes as unused disks if deleting a snapshot or rolling back would leave them unreferenced. This
 * module does no I/O.
 */
import { isForeignVolume } from '../../../storage/deletion/foreign-volumes.ts';
import type { GuestConfigFile } from '../config/config-file.ts';
import { addUnused } from '../copy/volume-switch.ts';
import type { GuestDisk, GuestDriver } from '../driver.ts';

/** Adds the guest's own volumes that are no longer referenced to the config as unusedN. */
export function keepUnreferencedAsUnused(
  driver: GuestDriver,
  vmid: number,
  disks: readonly GuestDisk[],
  file: GuestConfigFile,
): GuestConfigFile {
  return disks.reduce(
    (kept, { volid }) =>
      isForeignVolume(volid, vmid) || driver.config.referencesVolume(kept, volid)
        ? kept
        : addUnused(driver.config, kept, volid),
    file,
  );
}
