/** Gives automatic work access to a guest without making the requests of users fail. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { guestLock } from '../guests/core/guest-lock.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import { lockOf, requireGuestOwner } from '../guests/core/guest-store.ts';
import type { TaskContext } from '../tasks/task.ts';
import { waitUntil } from '../util/wait-until.ts';
import type { SnapshotGuest } from './jobs.ts';

/**
 * Runs `work` while other tasks on the guest wait, including the undos if it fails. Returns false without running it
 * if the guest is busy, for example with a backup, a migration or a replication run.
 */
export async function tryReserved(
  services: GuestServices,
  { type, vmid }: Pick<SnapshotGuest, 'type' | 'vmid'>,
  task: TaskContext,
  work: () => Promise<void>,
): Promise<boolean> {
  let hasBegun = false;
  const reserved = async () => {
    if (lockOf(services, vmid)) return;
    hasBegun = true;
    try {
      await work();
    } catch (error) {
      await task.rollBack();
      throw error;
    }
  };
  try {
    await guestLock(services, type, vmid, { reserves: true, lockTimeoutMs: 0 }, reserved);
  } catch (error) {
    if (hasBegun || !(error instanceof RyokanError) || error.code !== 'locked') throw error;
  }
  return hasBegun;
}

const maxBusyMs = 12 * 3_600_000;

/** Like `tryReserved`, but waits for a busy guest, as long as a large backup can take. It holds nothing meanwhile. */
export async function whenReserved(...args: Parameters<typeof tryReserved>): Promise<void> {
  const [, { vmid }, task] = args;
  const attempt = () => tryReserved(...args);
  if (await attempt()) return;
  const note = msg`[snapshot.waits] guest ${vmid}: waiting for another task to end`;
  task.log(note);
  task.progress(0, note);
  if (!(await waitUntil(attempt, { intervalMs: 1000, timeoutMs: maxBusyMs, signal: task.signal })))
    throw new RyokanError('locked', msg`[snapshot.stillBusy] it is still locked or busy with another task`);
}

/** For work that takes the guest's locks itself, and would fail on those of a backup. */
export const waitUntilIdle = (services: GuestServices, vmid: number, task: TaskContext): Promise<void> =>
  whenReserved(services, { type: requireGuestOwner(services.store, vmid).type, vmid }, task, async () => {});
