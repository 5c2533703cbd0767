/** Guests that were shut down for their backup run again, whatever becomes of that. */

import { guestLock } from '../guests/core/guest-lock.ts';
import type { ChangeContext, GuestServices } from '../guests/core/guest-services.ts';
import { guestOwner } from '../guests/core/guest-store.ts';
import { guestsByType } from '../guests/guest.ts';
import { releaseGuest } from './guest-lock.ts';

/** Starts a guest whose backup has shut it down and then died: `{ vmid }`. */
export const startAgainUndo = 'backup.start-again';

/** Also when the task has been stopped. No error when the guest runs or is gone. */
export async function startAgain(
  services: GuestServices,
  vmid: number,
  log: Pick<ChangeContext, 'log' | 'warn'>,
): Promise<void> {
  const type = guestOwner(services.store, vmid)?.type;
  if (type === undefined) return;
  // A failing start leaves what the next one takes away.
  const context = { log: log.log, warn: log.warn, undo: () => {}, signal: new AbortController().signal };
  await guestLock(services, type, vmid, context, async () => {
    const { isRunning, start } = guestsByType[type];
    if (isRunning(services.paths, vmid)) return;
    await releaseGuest(services, vmid);
    await start(services, vmid, context);
  });
}
