/** Removes guests that exist only for the duration of a boot test. */

import { guestLock } from '../../guests/core/guest-lock.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { guestOwner, lockOf, salvageGuest } from '../../guests/core/guest-store.ts';
import { volumeExists } from '../../guests/core/owned-volumes.ts';
import { removeWithVolumes } from '../../guests/core/removal.ts';
import { assertUnused } from '../../guests/core/undo-volume.ts';
import type { TaskContext } from '../../tasks/task.ts';
import type { UndoContext } from '../../tasks/undo.ts';
import type { BackupStrategy, RestoredGuest, TaskLog } from '../core/strategy.ts';
import { backupStrategies } from '../strategies.ts';
import { commitRestore } from './restore-guest.ts';

/** Undo step that stops a temporary guest and removes it with its disks. Arguments: `{ vmid }`. */
export const dropGuestUndo = 'backup.drop-guest';

/** Stores a restored guest that is removed again unless the task calls `keep`. The caller must hold the guest lock. */
export async function commitTemporaryGuest(
  services: GuestServices,
  strategy: BackupStrategy,
  vmid: number,
  restored: RestoredGuest,
  task: TaskContext,
): Promise<void> {
  try {
    await commitRestore(services, strategy, vmid, restored, {}, task);
  } finally {
    // Once the config is stored, the undo steps of the creation would keep the guest.
    if (lockOf(services, vmid) !== 'create') task.keep({ name: dropGuestUndo, args: { vmid } });
  }
}

/** Stops the guest and removes it with its disks. Does nothing if it no longer exists. */
export async function dropGuest(
  services: GuestServices,
  vmid: number,
  log: TaskLog,
  undo?: UndoContext,
): Promise<void> {
  const { store, settings } = services;
  const owner = guestOwner(store, vmid);
  if (owner?.node !== settings.node) return;
  // Use a new signal, because the cleanup must run even if the task was aborted.
  const context = { ...log, undo: () => {}, signal: new AbortController().signal, user: 'root@pam' };
  await guestLock(services, owner.type, vmid, context, async () => {
    const { driver } = backupStrategies[owner.type];
    await driver.lifecycle.kill(services, vmid, context);
    const { file } = salvageGuest(store, owner.type, settings.node, vmid);
    const volumes = driver.config.ownedVolumes(vmid, file);
    for (const volid of volumes)
      if (undo && (await volumeExists(services, volid))) await assertUnused(services, volid, undo, { vmid });
    await removeWithVolumes(services, driver, vmid, new Set(volumes), context, { isTemporary: true });
  });
}
