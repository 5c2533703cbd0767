/** A guest that is being backed up: its configuration says so, and no other task changes it or its disks. */

import { msg } from '@ryokan/api/text.ts';
import { guestLock } from '../guests/core/guest-lock.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import { changeFile, demandUnlocked, readGuest, unlocked } from '../guests/core/guest-store.ts';
import type { TaskContext } from '../tasks/task.ts';
import type { BackupGuest } from './run.ts';

/** Takes the lock `backup` out of a guest's configuration: `{ vmid }`. */
export const unlockUndo = 'backup.unlock';

/** `patience`: how long another task that works on the guest, such as its replication, is waited for (ms). */
export async function whileLocked<T>(
  services: GuestServices,
  { type, vmid }: BackupGuest,
  patience: number,
  task: TaskContext,
  work: () => Promise<T>,
): Promise<T> {
  const { file } = readGuest(services.store, type, services.settings.node, vmid);
  demandUnlocked(file.properties, type);
  const holder = services.locks.holder(`${type}-${vmid}`);
  if (holder !== undefined)
    task.log(msg('backup.waitsForTask')`waiting for another task of the guest to end (${holder})`);
  return guestLock(services, type, vmid, { signal: task.signal, patience }, async () => {
    task.undo(unlockUndo, { vmid });
    await changeFile(services, vmid, task.user, (present) => {
      demandUnlocked(present.properties, type);
      return { ...present, properties: { ...present.properties, lock: 'backup' } };
    });
    try {
      return await work();
    } finally {
      await releaseGuest(services, vmid);
    }
  });
}

/** No error when it is not locked, or by somebody else. */
export async function releaseGuest(services: GuestServices, vmid: number): Promise<void> {
  await changeFile(services, vmid, 'backup', (file) =>
    file.properties.lock === 'backup' ? unlocked(file) : file,
  );
}
