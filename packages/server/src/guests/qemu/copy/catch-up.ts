/** Makes the mirrors of a move, clone or migration end even if the guest writes faster than they copy. */

import { readableSize } from '@ryokan/api/display/readable-size.ts';
import { textOf } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import type { QmpClient } from '../qmp/client.ts';
import { type Mirror, mirrorProgress } from './block-jobs.ts';

type Log = Pick<TaskContext, 'log'>;

const logIntervalMs = 5000;
/** The backlog must shrink by this share of the bytes that were sent. */
const minGain = 0.1;
/** A mirror that keeps up still lags by the writes of a moment. */
export const smallBacklogBytes = 2 * 1024 ** 2;

/** Returns a check that is true once per log interval. */
export function logTimer(): () => boolean {
  let lastMs = performance.now();
  return () => {
    if (performance.now() - lastMs < logIntervalMs) return false;
    lastMs = performance.now();
    return true;
  };
}

/** Returns a poll callback that reports the copy of the disks, and slows down a guest that outpaces it. */
export function followDisks(qmp: QmpClient, mirrors: readonly Mirror[], task: Log): () => Promise<void> {
  const isLogDue = logTimer();
  let [lastSent, smallest] = [0, Infinity];
  let stalledIntervals = 0;
  let hasReacted = false;
  return async () => {
    if (mirrors.length === 0 || !isLogDue()) return;
    const { sent, remaining, areReady } = await mirrorProgress(qmp, mirrors);
    // QEMU reports a mirror as ready only when nothing is left, so until then even a small backlog can last forever.
    const keepsUp = areReady && remaining <= smallBacklogBytes;
    // The amount left fluctuates, so only a clear new minimum counts as progress. A paused mirror is not outpaced.
    if (keepsUp || remaining < smallest - minGain * (sent - lastSent)) stalledIntervals = 0;
    else if (sent > lastSent) stalledIntervals++;
    // Until the copy begins, QEMU is still counting what there is to send.
    if (sent > 0) smallest = Math.min(smallest, remaining);
    lastSent = sent;
    if (keepsUp) return;
    task.log(
      msg`[migration.diskProgress] disks: transferred ${readableSize(sent)}, ${readableSize(remaining)} remaining`,
    );
    if (hasReacted || stalledIntervals < 3) return;
    [hasReacted, stalledIntervals] = [true, 0];
    try {
      if (qmp.greeting.version.qemu.major >= 9) await throttleWrites(qmp, mirrors, task);
      else hasReacted = !(await doubleRateLimits(qmp, mirrors, task));
    } catch (error) {
      task.log(textOf(error));
    }
  };
}

async function throttleWrites(qmp: QmpClient, mirrors: readonly Mirror[], task: Log): Promise<void> {
  task.log(
    msg`[migration.writesThrottled] the guest writes to its disks faster than they can be sent; throttling its writes`,
  );
  for (const { job } of mirrors)
    await qmp.execute('block-job-change', { id: job, type: 'mirror', 'copy-mode': 'write-blocking' });
}

/**
 * For a QEMU that cannot throttle the writes. Throttled writes are exempt from the limit too, so both methods add about the
 * guest's write rate. Returns false if the mirrors have no limit.
 */
async function doubleRateLimits(qmp: QmpClient, mirrors: readonly Mirror[], task: Log): Promise<boolean> {
  const jobs = await qmp.execute<{ device: string; speed: number }[]>('query-block-jobs');
  const limited = jobs.filter(({ device, speed }) => speed > 0 && mirrors.some(({ job }) => job === device));
  task.log(
    limited.length > 0
      ? msg`[migration.limitDoubled] the guest writes to its disks faster than they can be sent; doubling the bandwidth limit`
      : msg`[migration.disksTooBusy] the guest writes to its disks faster than they can be sent. Reduce its load`,
  );
  for (const { device, speed } of limited)
    await qmp.execute('block-job-set-speed', { device, speed: Math.min(2 * speed, Number.MAX_SAFE_INTEGER) });
  return limited.length > 0;
}
