/**
 * Suspends and resumes containers with the cgroup freezer.
 *
 * A suspended container has `frozen` set in `status/current`, and the status `paused` in the resource list.
 */

import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import { assertMayResume } from '../../core/config/standby-mark.ts';
import { guestLock } from '../../core/guest-lock.ts';
import type { GuestServices } from '../../core/guest-services.ts';
import { assertLocalGuestUnlocked } from '../../core/guest-store.ts';
import { containerCgroup } from '../cgroup.ts';
import { requireRunningContainer } from './power.ts';

/** Undo that thaws a container, with arguments `{ vmid }`. */
export const thawContainerUndo = 'lxc.thaw';

const cgroupOf = ({ settings }: GuestServices, vmid: number) => containerCgroup(vmid, settings.controlGroup);

/** Throws if the container cannot be suspended. Runs before the task is created. */
export function assertContainerSuspendable(services: GuestServices, vmid: number): void {
  assertLocalGuestUnlocked(services, 'lxc', vmid);
  requireRunningContainer(services, vmid);
  if (cgroupOf(services, vmid).frozen())
    throw new RyokanError('state', msg`[lxc.alreadySuspended] CT ${vmid} is already suspended`, {
      context: { vmid },
    });
}

export function assertContainerResumable(services: GuestServices, vmid: number): void {
  requireRunningContainer(services, vmid);
  assertMayResume(services.store, vmid, 'CT');
  if (!cgroupOf(services, vmid).frozen())
    throw new RyokanError('state', msg`[lxc.notSuspended] CT ${vmid} is not suspended`, {
      context: { vmid },
    });
}

export async function suspendContainer(
  services: GuestServices,
  vmid: number,
  task: TaskContext,
): Promise<void> {
  await guestLock(services, 'lxc', vmid, task, async () => {
    assertContainerSuspendable(services, vmid);
    task.undo(thawContainerUndo, { vmid });
    try {
      await cgroupOf(services, vmid).freeze(task.signal);
    } catch (cause) {
      task.signal.throwIfAborted();
      throw new RyokanError(
        'failed',
        msg`[lxc.suspendFailed] CT ${vmid} could not be suspended. A process that waits for a disk cannot be frozen. Reason: ${textOf(cause)}`,
        { cause, context: { vmid } },
      );
    }
    task.keep();
  });
}

/** Returns false if the container was already frozen. */
export async function freezeContainer(
  services: GuestServices,
  vmid: number,
  signal: AbortSignal,
): Promise<boolean> {
  const cgroup = cgroupOf(services, vmid);
  if (cgroup.frozen()) return false;
  await cgroup.freeze(signal);
  return true;
}

export async function resumeContainer(
  services: GuestServices,
  vmid: number,
  task: TaskContext,
): Promise<void> {
  await guestLock(services, 'lxc', vmid, task, async () => cgroupOf(services, vmid).thaw());
}
