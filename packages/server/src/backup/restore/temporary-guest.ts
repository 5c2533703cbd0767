/** Removes guests that exist only for the duration of a task, such as boot tests and incomplete restores. */
import type { AnyText } from '@ryokan/api/text.ts';
import { allProperties } from '../../guests/core/config/config-change.ts';
import { guestLock } from '../../guests/core/guest-lock.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { guestOwner, salvageGuest } from '../../guests/core/guest-store.ts';
import { volumeExists } from '../../guests/core/owned-volumes.ts';
import { removeWithVolumes } from '../../guests/core/removal.ts';
import { assertUnused } from '../../guests/core/undo-volume.ts';
import { lxcDriver } from '../../guests/lxc/driver.ts';
import { kill } from '../../guests/lxc/lifecycle/power.ts';
import { isRunning as isContainerRunning } from '../../guests/lxc/lifecycle/process.ts';
import { qemuDriver } from '../../guests/qemu/driver.ts';
import { endProcess } from '../../guests/qemu/lifecycle/power.ts';
import { vmProcess } from '../../guests/qemu/lifecycle/process.ts';
import type { UndoContext } from '../../tasks/undo.ts';
import { isOwnedBy, volumesIn } from './replaced-volumes.ts';

/** Undo step that stops a temporary guest and removes it with its disks. Arguments: `{ vmid }`. */
export const dropGuestUndo = 'backup.drop-guest';

interface Log {
  log(line: AnyText): void;
  warn(line: AnyText): void;
}

/** Stops the guest and removes it with its disks. Does nothing if it no longer exists. */
export async function dropGuest(
  services: GuestServices,
  vmid: number,
  log: Log,
  undo?: UndoContext,
): Promise<void> {
  const { store, settings, paths } = services;
  const owner = guestOwner(store, vmid);
  if (owner?.node !== settings.node) return;
  // Use a new signal, because the cleanup must run even if the task was aborted.
  const context = { ...log, undo: () => {}, signal: new AbortController().signal, user: 'root@pam' };
  await guestLock(services, owner.type, vmid, context, async () => {
    const process = owner.type === 'qemu' ? vmProcess(paths, vmid) : undefined;
    if (process) await endProcess(services, vmid, process, context);
    if (owner.type === 'lxc' && isContainerRunning(paths, vmid)) await kill(services, vmid, context);
    const driver = owner.type === 'qemu' ? qemuDriver : lxcDriver;
    const { file } = salvageGuest(store, owner.type, settings.node, vmid);
    const volumes = allProperties(file)
      .flatMap((properties) => volumesIn(driver, properties).map(({ volid }) => volid))
      .filter((volid) => isOwnedBy(volid, vmid));
    for (const volid of volumes)
      if (undo && (await volumeExists(services, volid))) await assertUnused(services, volid, undo, { vmid });
    await removeWithVolumes(services, driver, vmid, new Set(volumes), context);
  });
}
