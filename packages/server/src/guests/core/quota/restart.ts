/** Keeps a guest's share of the limits between the steps of a task, such as a stop that is followed by a start. */
import type { GuestServices } from '../guest-services.ts';
import { hasQuotas } from './quotas.ts';
import { chargedGuest } from './usage.ts';

const markName = (vmid: number): string => `restart-${vmid}`;

export const isRestarting = ({ locks }: Pick<GuestServices, 'locks'>, vmid: number): boolean =>
  locks.isMarked?.(markName(vmid)) === true;

/**
 * Counts the guest as running until the task and its undos have ended, or the returned function is called. A guest
 * that neither ran nor still counts as running has no share to keep, so its start is checked like any other.
 */
export function holdRunningShare(
  { store, locks }: Pick<GuestServices, 'store' | 'locks'>,
  vmid: number,
  { wasRunning = false, upid }: { readonly wasRunning?: boolean; readonly upid?: string } = {},
): () => void {
  // The mark is also set without quotas, because the first quota can be created during a long backup.
  const hasShare = wasRunning || (hasQuotas(store) && chargedGuest(store, vmid)?.record.running);
  return hasShare && locks.mark ? locks.mark(markName(vmid), upid) : () => {};
}

const keptReservationMark = (vmid: number): string => `quota-reservation-${vmid}`;

/** Keeps the guest's reservation across several holds of its lock, until the task ends or the result is called. */
export const keepReservation = ({ locks }: Pick<GuestServices, 'locks'>, vmid: number): (() => void) =>
  locks.mark?.(keptReservationMark(vmid)) ?? (() => {});

export const isReservationKept = ({ locks }: Pick<GuestServices, 'locks'>, vmid: number): boolean =>
  locks.isMarked?.(keptReservationMark(vmid)) === true;
