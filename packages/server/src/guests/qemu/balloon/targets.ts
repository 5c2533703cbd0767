/**
 * Pure functions that compute balloon sizes for automatic ballooning. Guests shrink when the node is short of
 * memory and grow when it has some to spare. Each guest keeps its minimum, and the remainder is divided by
 * shares.
 */

/** All sizes are in bytes. */
export interface BalloonGuest {
  readonly vmid: number;
  /** Current size, which may vary between `min` and `max`. */
  readonly actual: number;
  readonly min: number;
  readonly max: number;
  /** Weight relative to the other guests. */
  readonly shares: number;
}

export interface HostMemory {
  readonly total: number;
  readonly used: number;
}

const mib = 1024 * 1024;
/** Maximum change per round. A guest needs time to free memory, and the next round sees the result. */
const maxStepBytes = 100 * mib;
/** Smaller changes are skipped so that the sizes converge. */
const minChangeBytes = 10 * mib;

/**
 * Returns the new sizes by VMID, only for guests that change. `target` is the node's target memory usage as a
 * fraction from 0 to 1.
 */
export function balloonTargets(
  host: HostMemory,
  guests: readonly BalloonGuest[],
  target: number,
): Map<number, number> {
  const spare = host.total * target - host.used;
  const wanted = divide(guests, sum(guests, ({ actual, min }) => actual - min) + spare);
  const changes = new Map<number, number>();
  let spareLeft = Math.max(0, spare);
  for (const [index, { vmid, actual }] of guests.entries()) {
    const difference = Math.min((wanted[index] ?? actual) - actual, maxStepBytes, spareLeft);
    // Memory that a shrinking guest releases in this round is not available to other guests until the next
    // round.
    const change = Math.max(difference, -maxStepBytes);
    if (Math.abs(change) < minChangeBytes && !reachesLimit(guests[index], wanted[index], change)) continue;
    spareLeft -= Math.max(0, change);
    changes.set(vmid, Math.round((actual + change) / mib) * mib);
  }
  return changes;
}

/**
 * Returns whether a change takes the guest exactly to its minimum or maximum. Such a change is made even if
 * it is small.
 */
function reachesLimit(guest: BalloonGuest | undefined, wanted: number | undefined, change: number): boolean {
  if (!guest || Math.abs(change) < mib || guest.actual + change !== wanted) return false;
  return wanted === guest.min || wanted === guest.max;
}

/**
 * Returns each guest's size: its minimum plus its share of `pool`. Anything above a guest's maximum is
 * redistributed to the others.
 */
function divide(guests: readonly BalloonGuest[], pool: number): number[] {
  const sizes = guests.map(({ min }) => min);
  let left = Math.max(0, pool);
  let open = guests.map((_guest, index) => index);
  while (left >= 1 && open.length > 0) {
    const weights = sum(open, (index) => guests[index]?.shares ?? 0);
    const portion = left / weights;
    let given = 0;
    for (const index of open) {
      const { shares = 0, max = 0 } = guests[index] ?? {};
      const more = Math.min(portion * shares, max - (sizes[index] ?? 0));
      sizes[index] = (sizes[index] ?? 0) + more;
      given += more;
    }
    left -= given;
    open = open.filter((index) => (sizes[index] ?? 0) < (guests[index]?.max ?? 0) - 0.5);
  }
  return sizes;
}

function sum<T>(items: readonly T[], value: (item: T) => number): number {
  return items.reduce((total, item) => total + value(item), 0);
}
