/**
 * Locks a guest during a backup. The lock is recorded in the config and keeps other tasks from changing the
 * guest or its disks.
 */

import { msg } from '@ryokan/api/text.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import {
  assertGuestUnlocked,
  updateGuestConfigFile,
  withoutConfigLock,
} from '../../guests/core/guest-store.ts';
import { withUid } from '../../guests/core/identity.ts';
import type { LockedGuest } from '../../guests/guest.ts';
import { loadLocalGuest, withLockedGuest } from '../../guests/guest.ts';
import { guestLockName } from '../../tasks/locks.ts';
import type { TaskContext } from '../../tasks/task.ts';
import type { BackupGuest } from '../core/job-selection.ts';
import { settleOwnership } from '../core/ownership.ts';

/** Undo step that removes the `backup` lock from a guest's config. Arguments: `{ vmid }`. */
export const unlockUndo = 'backup.unlock';

/** Config locks that a backup waits for while their task is running. */
const passingLocks: ReadonlySet<string | undefined> = new Set(['rollback', 'snapshot', 'snapshot-delete']);

/**
 * Runs `work` with the guest locked for backup. `lockTimeoutMs` is how long to wait for another task on the
 * guest, such as a snapshot.
 */
export async function whileLocked<T>(
  services: GuestServices,
  { type, vmid }: BackupGuest,
  lockTimeoutMs: number,
  task: TaskContext,
  work: (guest: LockedGuest) => Promise<T>,
): Promise<T> {
  const holder = services.locks.holder(guestLockName(type, vmid));
  const { properties } = loadLocalGuest(services, type, vmid).config;
  if (!passingLocks.has(properties.lock) || holder === undefined) assertGuestUnlocked(properties, type);
  if (holder !== undefined && holder !== task.upid)
    task.log(msg`[backup.waitsForTask] waiting for another task of the guest to end (${holder})`);
  const withConfigLock = async (guest: LockedGuest) => {
    await settleOwnership(services, vmid);
    task.undo(unlockUndo, { vmid });
    await updateGuestConfigFile(services, vmid, task.user, (present) => {
      assertGuestUnlocked(present.properties, type);
      // A config that was written to /etc/pve gets its uid here, in time for the backup to contain it.
      return { ...present, properties: { ...withUid(present.properties), lock: 'backup' } };
    });
    try {
      return await work(guest);
    } finally {
      await releaseGuest(services, vmid);
    }
  };
  return withLockedGuest(services, vmid, task, withConfigLock, { lockTimeoutMs });
}

/** Removes the `backup` lock. Does nothing if the guest is unlocked or has a different lock. */
export async function releaseGuest(services: GuestServices, vmid: number): Promise<void> {
  await updateGuestConfigFile(services, vmid, 'backup', (file) =>
    file.properties.lock === 'backup' ? withoutConfigLock(file) : file,
  );
}
