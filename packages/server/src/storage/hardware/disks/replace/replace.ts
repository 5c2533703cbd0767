/** Replaces a member of an array. It has no undo: a rebuild that has begun is always worth completing. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { waitUntil } from '../../../../util/wait-until.ts';
import { arrayLabel, hasData, isLost, type ReplaceTask } from './array.ts';
import { memberOn, planReplacement, type ReplaceRequest, requireArrayOf } from './plan.ts';
import { createPartitions, makeBootable } from './system-disk.ts';

/** An array reports no rebuild for a moment before and after the copy. These checks take about a minute. */
const maxIdleChecks = 20;

/**
 * `exclusively` wraps the steps that two replacements must not run at the same time. The rebuild is not among them,
 * so that a second failed disk does not have to wait for hours.
 */
export async function replaceDisk(
  request: ReplaceRequest,
  task: ReplaceTask,
  exclusively: <T>(work: () => Promise<T>) => Promise<T>,
): Promise<void> {
  const { disk } = request;
  const { old, isSystem } = await exclusively(() => begin(request, task));
  task.log(
    msg`[disk.rebuildStarted] The rebuild continues even if this task is interrupted. In that case, run 'pvenode disk replace' again to complete the replacement.`,
  );
  const { array, device } = await waitForRebuild(request, task);
  await array.finishRebuild(device, old, task);
  if (isSystem) {
    const text = msg`[disk.installingLoaders] installing the boot loaders on ${disk}`;
    task.log(text);
    task.progress(0.95, text);
    await exclusively(async () => makeBootable(await requireArrayOf(request.member), device, task));
  }
  task.log(msg`[disk.replaced] ${disk} is now a complete member of ${arrayLabel(array)}`);
  if (array.members.some(isLost))
    task.warn(
      msg`[disk.stillDegraded] ${arrayLabel(array)} has another failed or missing member. Replace it too.`,
    );
}

async function begin(request: ReplaceRequest, task: ReplaceTask) {
  const plan = await planReplacement(request);
  const { array, old, added, layout } = plan;
  for (const step of plan.steps) task.log(step);
  for (const warning of plan.warnings) task.warn(warning);
  task.signal.throwIfAborted();
  const device = layout ? await createPartitions(request.disk, layout) : (added?.device ?? request.disk);
  if (old) await array.startRebuild(old, device);
  return plan;
}

function waitForRebuild({ member: id, disk }: ReplaceRequest, task: ReplaceTask) {
  let idleChecks = 0;
  let completeChecks = 0;
  const check = async () => {
    const array = await requireArrayOf(id);
    const member = memberOn(array, disk);
    // The members are not read atomically, so the first complete result may still include the old disk.
    if (member?.device && hasData(member)) return ++completeChecks > 1 && { array, device: member.device };
    const progress = await array.rebuildProgress();
    idleChecks = progress === undefined ? idleChecks + 1 : 0;
    if (member?.state === 'failed' || idleChecks > maxIdleChecks)
      throw new RyokanError(
        'state',
        msg`[disk.rebuildFailed] the rebuild of ${arrayLabel(array)} on ${disk} has stopped before it was complete. Keep the old disk, and look for disk errors with 'journalctl -k'`,
      );
    if (progress !== undefined)
      task.progress(progress * 0.9, msg`[disk.rebuilding] copying the data to ${disk}`);
    return false;
  };
  return waitUntil(check, { intervalMs: 500, maxIntervalMs: 5000, signal: task.signal });
}
