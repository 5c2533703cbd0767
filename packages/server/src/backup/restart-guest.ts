/** Restarts guests that were shut down for a backup, regardless of the backup's outcome. */

import { guestLock } from '../guests/core/guest-lock.ts';
import type { ChangeContext, GuestServices } from '../guests/core/guest-services.ts';
import { guestOwner } from '../guests/core/guest-store.ts';
import { guestDrivers } from '../guests/drivers.ts';
import { releaseGuest } from './guest-lock.ts';

/** Undo step that starts a guest if the backup crashed after shutting it down. Arguments: `{ vmid }`. */
export const restartAfterBackupUndo = 'backup.start-again';

/**
 * Starts the guest, even if the task has been aborted. Does nothing if the guest is already running or no
 * longer exists.
 */
export async function restartAfterBackup(
  services: GuestServices,
  vmid: number,
  log: Pick<ChangeContext, 'log' | 'warn'>,
): Promise<void> {
  const type = guestOwner(services.store, vmid)?.type;
  if (type === undefined) return;
  // No undo steps are needed, because the next start cleans up after a failed one.
  const context = { log: log.log, warn: log.warn, undo: () => {}, signal: new AbortController().signal };
  await guestLock(services, type, vmid, context, async () => {
    const { isRunning, start } = guestDrivers[type].lifecycle;
    if (isRunning(services.paths, vmid)) return;
    await releaseGuest(services, vmid);
    await start(services, vmid, {}, context);
  });
}
