/** Restarts guests that were shut down for a backup, regardless of the backup's outcome. */

import { msg } from '@ryokan/api/text.ts';
import { guestLock } from '../../guests/core/guest-lock.ts';
import type { ChangeContext, GuestServices } from '../../guests/core/guest-services.ts';
import { guestOwner } from '../../guests/core/guest-store.ts';
import { holdRunningShare } from '../../guests/core/quota/restart.ts';
import { guestDrivers } from '../../guests/drivers.ts';
import type { LockedGuest } from '../../guests/guest.ts';
import type { TaskContext } from '../../tasks/task.ts';
import type { BackupGuest } from '../core/job-selection.ts';
import type { PauseHooks } from '../core/strategy.ts';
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
  await guestLock(services, type, vmid, context, async (lock) => {
    const { isRunning, start } = guestDrivers[type].lifecycle;
    if (isRunning(services.paths, vmid)) return;
    await releaseGuest(services, vmid);
    await start(services, lock, {}, context);
  });
}

/** Tracks how a backup has interrupted a guest, so that the guest resumes however the backup ends. */
export interface GuestPause {
  readonly hooks: PauseHooks;
  shutDown(guest: LockedGuest, timeoutSeconds: number): Promise<void>;
  /** Restarts the guest if `shutDown` was called, and runs the hook phases that are due. Does so only once. */
  end(): Promise<void>;
}

export function guestPause(
  services: GuestServices,
  { type, vmid }: BackupGuest,
  hooks: PauseHooks,
  task: TaskContext,
): GuestPause {
  let isShutDown = false;
  let releaseShare = () => {};
  return {
    hooks,
    async shutDown(guest, timeoutSeconds) {
      await hooks.beforePause();
      releaseShare = holdRunningShare(services, vmid, { wasRunning: true });
      task.undo(restartAfterBackupUndo, { vmid });
      isShutDown = true;
      task.log(
        msg`[backup.shuttingDown] shutting down the guest, and waiting up to ${timeoutSeconds} seconds for it`,
      );
      await guest.shutdown({ timeout: timeoutSeconds });
      task.log(msg`[backup.shutDown] the guest has shut down`);
    },
    async end() {
      const mustRestart = isShutDown;
      isShutDown = false;
      await hooks.beforeResume();
      // A VM is already running again, unless the backup failed early.
      if (mustRestart && !guestDrivers[type].lifecycle.isRunning(services.paths, vmid)) {
        task.log(msg`[backup.startsAgain] starting the guest again`);
        await restartAfterBackup(services, vmid, task);
      }
      // The task may continue with other guests for hours. After a failed start, the undo still needs the share.
      if (mustRestart) releaseShare();
      await hooks.afterResume();
    },
  };
}
