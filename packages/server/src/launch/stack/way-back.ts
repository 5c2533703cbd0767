/** Takes the snapshot before a stack is changed, and returns the stack to it. */
import { ParameterError, RyokanError, textOf } from '@ryokan/api/errors.ts';
import { defaultStackWaitSeconds } from '@ryokan/api/methods/guests/stacks.ts';
import { msg } from '@ryokan/api/text.ts';
import { holdRunningShare } from '../../guests/core/quota/restart.ts';
import { expiryMark } from '../../guests/core/snapshots/marks.ts';
import { assertCanRollBack, rollbackGuest } from '../../guests/core/snapshots/rollback.ts';
import { assertCanSnapshot, takeSnapshot } from '../../guests/core/snapshots/snapshot.ts';
import { loadGuest, withLockedGuest } from '../../guests/guest.ts';
import type { StackRecord } from '../../guests/image-update-record.ts';
import { forServices, runScript, type Stack, tryScript } from '../../guests/stack/commands.ts';
import { stackUnit } from '../../guests/stack/layout.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { retryWhile } from '../../util/wait-until.ts';
import { restorePointName } from '../update/steps.ts';
import { revertFiles } from './commit.ts';
import { bootTimeout, waitForEngine } from './engine.ts';
import { pointTags, removeReplacedImages } from './images.ts';
import { composeCreate, stopServices, waitForHealth } from './start.ts';
import { remountVolumes } from './volumes.ts';

/** On a folder, each snapshot is a full copy, so they must not pile up. */
const snapshotLifetime = '7d';

export const noSpaceToGoBack = (vmid: number, cause: unknown): RyokanError =>
  new RyokanError(
    'no-space',
    msg`[stack.noSpaceToGoBack] stack ${vmid} was not changed, because a failed change could not go back: ${textOf(cause)}. Free some space, or back the guest up and repeat the change with --snapshot 0`,
    { cause },
  );

/** Returns the name for the snapshot. Throws if it cannot be taken. */
export async function planSnapshot({ services, vmid }: Stack): Promise<string> {
  const { driver, config } = loadGuest(services, vmid);
  const name = restorePointName(config.snapshots);
  await assertCanSnapshot(services, driver, vmid, name).catch((cause: unknown) => {
    if (!(cause instanceof RyokanError)) throw cause;
    if (cause.code === 'no-space') throw noSpaceToGoBack(vmid, cause);
    if (cause.code === 'locked' && config.properties.lock === 'backup')
      throw new RyokanError(
        'locked',
        msg`[stack.inBackup] stack ${vmid} was not changed, because it is being backed up. Try again when the backup has ended`,
        { cause },
      );
    if (cause.code !== 'unsupported') throw cause;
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
  await takeSnapshot(services, loadGuest(services, vmid).driver, vmid, request, task);
}

/** Returns true if the guest had to be started. */
export async function ensureRunning(stack: Stack, task: TaskContext): Promise<boolean> {
  const { services, vmid } = stack;
  const wasOff = !loadGuest(services, vmid).isRunning();
  if (wasOff) {
    await withLockedGuest(services, vmid, task, async (guest) => {
      if (!guest.isRunning()) await guest.start();
    });
    task.keep();
  }
  await waitForCommands(stack);
  await waitForEngine(stack);
  return wasOff;
}

/** Leaves the guest stopped. The discarded state goes to the trash, because it may have what users wrote to the new version. */
async function rollBack({ services, vmid }: Stack, snapshot: string, task: TaskContext): Promise<void> {
  const { driver } = loadGuest(services, vmid);
  task.log(msg`[application.goesBack] going back to '${snapshot}'`);
  // A rollback that would be refused must not cost the guest's uptime.
  await assertCanRollBack(services, driver, vmid, snapshot);
  holdRunningShare(services, vmid, { wasRunning: true });
  await withLockedGuest(services, vmid, task, async (guest) => {
    if (guest.isRunning()) await guest.shutdown({ forceStop: true });
  });
  await rollbackGuest(services, driver, vmid, snapshot, task);
}

/** Returns the files, the images and, with a snapshot, the data to their previous state. Idempotent. */
export async function revertChange(stack: Stack, record: StackRecord, task: TaskContext): Promise<void> {
  if (record.snapshot) return rollBack(stack, record.snapshot, task);
  await ensureRunning(stack, task);
  await stopServices(stack);
  await revertFiles(stack);
  await pointTags(stack, record.tags, 'before');
  await (record.wasHealthy ? runScript : tryScript)(stack, composeCreate, [], forServices);
  await remountVolumes(stack, record.volumes ?? []);
}

/** Starts the existing containers as a boot does. */
export async function restartPrevious(stack: Stack, record: StackRecord, task: TaskContext): Promise<void> {
  if (!(await ensureRunning(stack, task)))
    await runScript(stack, `systemctl restart ${stackUnit}`, [], forServices);
  const unused = record.tags.flatMap((tag) => (tag.wasPresent ? [] : { ...tag, before: tag.after }));
  await removeReplacedImages(stack, unused);
  if (!record.wasHealthy) return;
  // The unit has no process left once it has started all services.
  const script = `until [ "$(systemctl show --value -p MainPID ${stackUnit})" = 0 ]; do sleep 0.3; done`;
  await runScript(stack, script, [], forServices);
  await waitForHealth(stack, undefined, { timeoutSeconds: defaultStackWaitSeconds, settleSeconds: 0 }, task);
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
