/** Stops a VM whose live restore has failed. It cannot run without the task that serves its backup. */

import type { GuestServices } from '../../guests/core/guest-services.ts';
import { killVm } from '../../guests/qemu/lifecycle/power.ts';
import { restoreRecords } from '../core/guest-state.ts';
import type { TaskLog } from '../core/strategy.ts';

/** Undo step of a live restore. Arguments: `{ vmid }`. */
export const stopLiveRestoreUndo = 'backup.stop-live-restore';

/** QEMU flushes the guest's writes before it exits. The caller must hold the guest lock. */
export async function stopLiveRestore(services: GuestServices, vmid: number, log: TaskLog): Promise<void> {
  if (restoreRecords(services.store, vmid).liveRestore) await killVm(services, vmid, log);
}
