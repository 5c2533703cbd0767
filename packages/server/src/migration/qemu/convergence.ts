/** Makes the migration of a VM end even if the guest changes its memory faster than it can be sent. */

import { readableSize } from '@ryokan/api/display/readable-size.ts';
import { msg } from '@ryokan/api/text.ts';
import { logTimer } from '../../guests/qemu/copy/catch-up.ts';
import type { QmpClient } from '../../guests/qemu/qmp/client.ts';
import type { Migration } from '../../guests/qemu/qmp/migration-job.ts';
import type { TaskContext } from '../../tasks/task.ts';

type Report = Pick<TaskContext, 'log' | 'progress'>;

const pageBytes = 4096;
/** QEMU rejects a higher `downtime-limit`. */
export const maxDowntimeLimitMs = 2_000_000;
/** QEMU throttles the guest further after every second pass, so throttling gets its chance before each longer pause. */
const stalledPassesPerStep = 3;
/** A pass counts as progress if it begins with at most this fraction of the smallest amount so far. */
const progressRatio = 0.75;

/**
 * Returns a check for whether a new pass over the memory has begun. After the first pass, QEMU 9.2 and later also
 * increment `dirty-sync-count` every 5 s, so the data that a pass began with must have been sent as well.
 */
function passDetector(): (ram: NonNullable<Migration['ram']>) => boolean {
  let [lastSyncs, endBytes] = [0, 0];
  return ({ transferred, remaining, duplicate = 0, 'dirty-sync-count': syncs = 0 }) => {
    const sentBytes = transferred + duplicate * pageBytes;
    const isNew = syncs !== lastSyncs && (lastSyncs <= 1 || sentBytes >= endBytes);
    lastSyncs = syncs;
    if (isNew) endBytes = sentBytes + remaining;
    return isNew;
  };
}

/** Returns a poll callback that reports the copy of the memory, and doubles the allowed pause while it stalls. */
export function followMemory(
  qmp: QmpClient,
  downtimeMs: number,
  task: Report,
): (now: Migration) => Promise<void> {
  const isLogDue = logTimer();
  const isNewPass = passDetector();
  let [limitMs, smallest, stalledPasses, lastThrottle] = [downtimeMs, Infinity, 0, 0];
  return async ({ ram, 'cpu-throttle-percentage': throttle = 0 }) => {
    if (!ram || ram.total === 0) return;
    const { transferred, remaining, total, mbps = 0 } = ram;
    task.progress(0.5 + (1 - remaining / total) / 2, msg`[task.copyingMemory] copying memory`);
    if (isLogDue()) {
      const rate = readableSize(Math.round((mbps * 1e6) / 8));
      task.log(
        msg`[migration.memoryProgress] memory: transferred ${readableSize(transferred)} at ${rate}/s, ${readableSize(remaining)} of ${readableSize(total)} remaining`,
      );
    }
    if (throttle > lastThrottle)
      task.log(
        msg`[migration.throttled] the guest changes its memory faster than it can be sent; throttling its CPUs by ${throttle}%`,
      );
    lastThrottle = throttle;
    if (!isNewPass(ram)) return;
    if (remaining < smallest * progressRatio) smallest = remaining;
    else stalledPasses++;
    if (stalledPasses < stalledPassesPerStep || limitMs >= maxDowntimeLimitMs) return;
    stalledPasses = 0;
    limitMs = Math.min(2 * limitMs, maxDowntimeLimitMs);
    task.log(msg`[migration.downtimeRaised] auto-increased downtime to continue migration: ${limitMs} ms`);
    await qmp.execute('migrate-set-parameters', { 'downtime-limit': limitMs });
  };
}
