/** Restores a single disk from a backup into an existing VM. */

import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { addUnused } from '../../guests/core/copy/volume-switch.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { updateGuestConfigFile } from '../../guests/core/guest-store.ts';
import { recordVolumeSize } from '../../guests/core/quota/reserve.ts';
import type { LockedGuest } from '../../guests/guest.ts';
import type { StorageManager } from '../../storage/core/manager.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { withBackup } from '../core/source.ts';
import { configFromBackup } from './disk-map.ts';
import { fillDisks, type RestoreDisksOptions } from './restore-vm.ts';
import { readVmConfig, withVmSource } from './vm-source.ts';

/** Returns the storage that held a disk when it was backed up. */
export function originalStorageOf(
  storages: StorageManager,
  volume: string,
  disk: string,
  signal: AbortSignal,
): Promise<string> {
  return withBackup(storages, volume, async (source) => {
    const { disks } = configFromBackup(await readVmConfig(source, signal));
    return disks.find(({ key }) => key === disk)?.storage || 'local';
  });
}

/**
 * Restores a disk as an unused disk and returns its volume ID. `disk` is its key in the backup, such as
 * `scsi0`.
 */
export async function restoreDisk(
  services: GuestServices,
  { vmid, driver }: LockedGuest,
  disk: string,
  options: RestoreDisksOptions,
  task: TaskContext,
): Promise<string> {
  return withVmSource(options.source, task.signal, async (source) => {
    const { disks } = configFromBackup(source.config);
    const wanted = disks.filter(({ key }) => key === disk);
    if (wanted.length === 0) {
      const present = disks.map(({ key }) => key).join(', ');
      throw new RyokanError(
        'parameter',
        msg`[backup.noSuchDisk] the backup has no disk '${disk}'. It has: ${present}`,
      );
    }
    const [restored] = await fillDisks(services, vmid, source, wanted, options, task);
    const volid = restored?.volid ?? '';
    await recordVolumeSize(services, vmid, volid);
    await updateGuestConfigFile(services, vmid, task.user, (file) => addUnused(driver.config, file, volid));
    task.keep();
    task.log(
      msg`[backup.diskRestored] '${disk}' of the backup is an unused disk of VM ${vmid} now: '${volid}'`,
    );
    return volid;
  });
}
