/**
 * Restores part of a backup into an existing guest: either a single disk, or the config without the disks.
 */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { type ConfigProperties, salvageConfigFile } from '../../guests/core/config/config-file.ts';
import { addUnused } from '../../guests/core/copy/volume-switch.ts';
import type { GuestDriver } from '../../guests/core/driver.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { updateGuestConfigFile } from '../../guests/core/guest-store.ts';
import { qemuDriver } from '../../guests/qemu/driver.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { configFromBackup } from '../vm/disk-map.ts';
import { fillDisks, type RestoreDisksOptions } from '../vm/restore-vm.ts';
import { withVmSource } from '../vm/vm-source.ts';
import { noConfig, readContainerConfig, readVmConfig } from './read-config.ts';
import { type BackupSource, isOfVm } from './source.ts';

/**
 * Restores a disk as an unused disk and returns its volume ID. `disk` is its key in the backup, such as
 * `scsi0`. The caller must hold the guest lock.
 */
export async function restoreDisk(
  services: GuestServices,
  vmid: number,
  disk: string,
  options: RestoreDisksOptions & { readonly source: BackupSource },
  task: TaskContext,
): Promise<string> {
  return withVmSource(options.source, task.signal, async (source) => {
    const { disks } = configFromBackup(source.config);
    const wanted = disks.filter(({ key }) => key === disk);
    if (wanted.length === 0) {
      const present = disks.map(({ key }) => key).join(', ');
      throw new RyokanError(
        'parameter',
        msg('backup.noSuchDisk')`the backup has no disk '${disk}'. It has: ${present}`,
      );
    }
    const [restored] = await fillDisks(services, vmid, source, wanted, options, task);
    const volid = restored?.volid ?? '';
    await updateGuestConfigFile(services, vmid, task.user, (file) => addUnused(qemuDriver, file, volid));
    task.keep();
    task.log(
      msg('backup.diskRestored')`'${disk}' of the backup is an unused disk of VM ${vmid} now: '${volid}'`,
    );
    return volid;
  });
}

/**
 * Restores the config and leaves the disks unchanged. The guest must be stopped, and the caller must hold its
 * lock.
 */
export async function restoreConfig(
  services: GuestServices,
  driver: GuestDriver,
  vmid: number,
  source: BackupSource,
  task: TaskContext,
): Promise<void> {
  const backup = await configIn(source, task);
  const isDisk = (key: string) => driver.config.isVolumeKey(key) || driver.config.unusedKeys.includes(key);
  const only = (properties: ConfigProperties, disks: boolean) =>
    Object.fromEntries(Object.entries(properties).filter(([key]) => isDisk(key) === disks));
  await updateGuestConfigFile(services, vmid, task.user, (file) => ({
    ...file,
    properties: { ...only(backup, false), ...only(file.properties, true) },
    pending: { ...file.pending, properties: only(file.pending.properties, true), delete: {} },
  }));
  task.log(
    msg(
      'backup.configRestored',
    )`${driver.label} ${vmid} has the configuration of its backup; its disks are as they were`,
  );
}

async function configIn(source: BackupSource, task: TaskContext): Promise<ConfigProperties> {
  if (isOfVm(source)) return configFromBackup(await readVmConfig(source, task.signal)).properties;
  const text = await readContainerConfig(source, 'pct.conf', task.signal);
  if (text === undefined) throw noConfig();
  return salvageConfigFile(text).file.properties;
}
