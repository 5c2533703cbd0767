/** Refuses an upgrade for which the guest's own file systems are too full. */
import { readableSize } from '@ryokan/api/display/readable-size.ts';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { spaceScript } from './scripts.ts';
import { type GuestWork, runShell } from './step.ts';

/** The package manager keeps the old files of a package until the new ones are in place, and rewrites its database. */
const reserveBytes = 32 * 1024 ** 2;

/** Returns the size that the pattern captures, in apt's decimal units. */
function aptBytes(output: string, pattern: RegExp): number {
  const [, amount = '0', prefix = ''] = pattern.exec(output) ?? [];
  return (Number(amount.replaceAll(',', '')) || 0) * 1000 ** ['', 'k', 'M', 'G'].indexOf(prefix);
}

/** The output of `spaceScript` is untrusted. A guest whose `df` reports nothing is not refused. */
export function assertEnoughSpace(output: string): void {
  const [usr, cache] = output.matchAll(/^\S{1,300} +\d+ +\d+ +(-?\d{1,15}) +\S{1,5} (\/\S{0,300})$/gm);
  const download = aptBytes(output, /^Need to get ([\d.,]{1,12}) ([kMG]?)B/m);
  const growth = aptBytes(output, /^After this operation, ([\d.,]{1,12}) ([kMG]?)B of additional/m);
  const isShared = usr?.[2] === cache?.[2];
  for (const [folder, row, bytes] of [
    ['/usr', usr, growth + (isShared ? download : 0)],
    ['/var', cache, download],
  ] as const) {
    const free = Math.max(0, Number(row?.[1]) * 1024);
    if (free < bytes + reserveBytes)
      throw new RyokanError(
        'no-space',
        msg`[patch.guestFull] the update has not begun, because it needs ${readableSize(bytes)} and a reserve of ${readableSize(reserveBytes)} in the guest's ${folder}, where df now reports only ${readableSize(free)} as available. Delete files in the guest, or enlarge its disk`,
      );
  }
}

export const assertGuestHasSpace = async (work: GuestWork): Promise<void> =>
  assertEnoughSpace((await runShell(work, spaceScript)).stdout);
