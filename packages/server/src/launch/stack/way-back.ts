/** Takes the snapshot before a stack is changed, and returns the stack to it. */
import { ParameterError, RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { holdRunningShare } from '../../guests/core/quota/restart.ts';
import { expiryMark } from '../../guests/core/snapshots/marks.ts';
import { rollbackGuest } from '../../guests/core/snapshots/rollback.ts';
import { assertCanSnapshot, takeSnapshot } from '../../guests/core/snapshots/snapshot.ts';
import { loadGuest, withLockedGuest } from '../../guests/guest.ts';
import { runScript, type Stack } from '../../guests/stack/commands.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { retryWhile } from '../../util/wait-until.ts';
import { restorePointName } from '../lxc/image-update/restore-point.ts';
import { bootTimeout, waitForEngine } from './engine.ts';

/** On a folder, each snapshot is a full copy, so they must not pile up. */
const snapshotLifetime = '7d';

/** Returns the name for the snapshot. Throws if it cannot be taken. */
export async function planSnapshot({ services, vmid }: Stack): Promise<string> {
  const { driver, config } = loadGuest(services, vmid);
  const name = restorePointName(config.snapshots);
  await assertCanSnapshot(services, driver, vmid, name).catch((cause: unknown) => {
    if (!(cause instanceof RyokanError && cause.code === 'unsupported')) throw cause;
    throw new ParameterError({
      snapshot: msg`[stack.noSnapshots] the storage of guest ${vmid} has no snapshots, so its data could not go back. Back the guest up, and repeat the action with 'snapshot' set to 0`,
    });
  });
  return name;
}

/** The task must have reserved the guest. */
export async function snapshotStack(
  { services, vmid }: Stack,
  name: string,
  task: TaskContext,
): Promise<void> {
  const request = { name, mark: expiryMark(snapshotLifetime), isReserved: true };
  await takeSnapshot(services, loadGuest(services, vmid).driver, vmid, request, task.nested?.() ?? task);
}

/** The discarded state goes to the trash, because it may have what users wrote to the new version. */
export async function rollBackStack(stack: Stack, snapshot: string, task: TaskContext): Promise<void> {
  const { services, vmid } = stack;
  holdRunningShare(services, vmid, { wasRunning: true });
  await withLockedGuest(services, vmid, task, async (guest) => {
    if (guest.isRunning()) await guest.shutdown({ forceStop: true });
  });
  await rollbackGuest(services, loadGuest(services, vmid).driver, vmid, snapshot, task);
  await withLockedGuest(services, vmid, task, (guest) => guest.start());
  task.keep();
  await waitForCommands(stack);
  await waitForEngine(stack);
}

/** Waits until the agent of a booting VM responds. A container accepts commands at once. */
export async function waitForCommands(stack: Stack): Promise<void> {
  const isBooting = (error: unknown) =>
    error instanceof RyokanError &&
    error.code === 'state' &&
    loadGuest(stack.services, stack.vmid).isRunning();
  const options = { intervalMs: 500, timeoutMs: bootTimeout.ms(), signal: stack.signal };
  await retryWhile(isBooting, () => runScript(stack, ':'), options);
}
