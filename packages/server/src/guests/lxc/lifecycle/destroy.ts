/** Removes a container and its volumes. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import type { GuestServices } from '../../core/guest-services.ts';
import { assertGuestUnlocked, salvageGuest } from '../../core/guest-store.ts';
import { volumesOfGuest } from '../../core/owned-volumes.ts';
import { removeWithVolumes } from '../../core/removal.ts';
import { lxcDriver } from '../driver.ts';
import { ownVolumes } from '../volumes/owned-volumes.ts';
import { containerLock, kill } from './power.ts';
import { isRunning } from './process.ts';

export interface DestroyOptions {
  /** Stop the container first if it is running. */
  readonly force: boolean;
  readonly unreferenced: boolean;
}

/** Throws if the container cannot be removed. Runs before the task is created. */
export function assertContainerRemovable(services: GuestServices, vmid: number, force: boolean): void {
  const { file } = salvageGuest(services.store, 'lxc', services.settings.node, vmid);
  if (file.properties.protection === '1') {
    throw new RyokanError(
      'state',
      msg(
        'lxc.protected',
      )`can't remove CT ${vmid} - protection mode enabled. Turn off the option 'protection' first.`,
    );
  }
  assertGuestUnlocked(file.properties, 'lxc');
  if (!force && isRunning(services.paths, vmid)) {
    throw new RyokanError(
      'state',
      msg('lxc.destroyRunning')`CT ${vmid} is running - destroy failed! Stop it first, or use 'force'.`,
    );
  }
}

export async function destroyContainer(
  services: GuestServices,
  vmid: number,
  options: DestroyOptions,
  task: TaskContext,
): Promise<void> {
  const { store, settings } = services;
  await containerLock(services, vmid, task, async () => {
    assertContainerRemovable(services, vmid, options.force);
    if (isRunning(services.paths, vmid)) await kill(services, vmid, task);
    const { file, problems } = salvageGuest(store, 'lxc', settings.node, vmid);
    for (const { line, problem } of problems) {
      task.warn(
        msg(
          'guest.damagedLineKeepsVolumes',
        )`line ${line} of the configuration: ${problem}; volumes that only this line refers to are kept`,
      );
    }
    const volumes = new Set(ownVolumes(vmid, file));
    if (options.unreferenced) {
      for (const { volid } of await volumesOfGuest(services, lxcDriver, vmid, task)) volumes.add(volid);
    }
    await removeWithVolumes(services, lxcDriver, vmid, volumes, task);
  });
}
