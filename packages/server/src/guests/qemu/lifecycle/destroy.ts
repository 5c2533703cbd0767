/** Destroys a VM and its volumes. */

import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { skipInDryRun } from '../../../config-store/dry-run.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import type { GuestConfigFile } from '../../core/config/config-file.ts';
import type { GuestServices } from '../../core/guest-services.ts';
import { assertGuestUnlocked, removeGuest, salvageGuest } from '../../core/guest-store.ts';
import { volumesOfGuest } from '../../core/owned-volumes.ts';
import { removeWithVolumes } from '../../core/removal.ts';
import { allProperties, isVolumeKey } from '../config-change.ts';
import { ownVolumes } from '../disks.ts';
import { qemuDriver } from '../driver.ts';
import { withVmLock } from './power.ts';
import { isRunning } from './process.ts';

export interface DestroyOptions {
  readonly unreferenced: boolean;
  readonly skiplock: boolean;
}

/** Throws if the VM cannot be destroyed. Runs before the task is created. */
export function assertVmRemovable(services: GuestServices, vmid: number, skiplock: boolean): void {
  const { file } = salvageGuest(services.store, 'qemu', services.settings.node, vmid);
  if (file.properties.protection === '1') {
    throw new RyokanError(
      'state',
      msg(
        'qemu.protected',
      )`can't remove VM ${vmid} - protection mode enabled: switch the protection option off first`,
    );
  }
  if (!skiplock) assertGuestUnlocked(file.properties);
  if (isRunning(services.paths, vmid))
    throw new RyokanError(
      'state',
      msg('qemu.destroyRunning')`VM ${vmid} is running - destroy failed: stop it first`,
    );
}

export async function destroyVm(
  services: GuestServices,
  vmid: number,
  options: DestroyOptions,
  task: TaskContext,
): Promise<void> {
  const { store, settings } = services;
  await withVmLock(services, vmid, task, async () => {
    assertVmRemovable(services, vmid, options.skiplock);
    const { file, problems } = salvageGuest(store, 'qemu', settings.node, vmid);
    for (const { line, problem } of problems) {
      task.warn(
        msg(
          'guest.damagedLineKeepsVolumes',
        )`line ${line} of the configuration: ${problem}; volumes that only this line refers to are kept`,
      );
    }
    const volumes = await volumesToRemove(services, vmid, file, options.unreferenced, task);
    await removeWithVolumes(services, qemuDriver, vmid, volumes, task);
  });
}

/** Dry-run counterpart of `destroyVm`. Reports what would be removed. */
export async function planDestroy(
  services: GuestServices,
  vmid: number,
  unreferenced: boolean,
  author: string,
): Promise<void> {
  const { store, settings } = services;
  const { file } = salvageGuest(store, 'qemu', settings.node, vmid);
  const quiet = { log: () => {}, warn: () => {} };
  for (const volid of await volumesToRemove(services, vmid, file, unreferenced, quiet))
    skipInDryRun(`removes the volume '${volid}'`);
  await removeGuest(store, 'qemu', settings.node, vmid, author);
}

async function volumesToRemove(
  services: GuestServices,
  vmid: number,
  file: GuestConfigFile,
  unreferenced: boolean,
  task: Pick<TaskContext, 'log' | 'warn'>,
): Promise<Set<string>> {
  const drives = allProperties(file)
    .flatMap((properties) => Object.entries(properties))
    .filter(([key]) => isVolumeKey(key));
  const states = allProperties(file).flatMap(({ vmstate }) => (vmstate === undefined ? [] : [vmstate]));
  const volumes = new Set([...ownVolumes(vmid, drives).map((volume) => volume.volid), ...states]);
  if (unreferenced)
    for (const { volid } of await volumesOfGuest(services, qemuDriver, vmid, task)) volumes.add(volid);
  return volumes;
}
