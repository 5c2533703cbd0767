/** Decides how often a migration copies the changes of a running guest before the handover. */

const maxPasses = 4;
/** A pass that is not clearly shorter than the one before is dominated by fixed costs or by the guest's writes. */
const requiredShrink = 0.75;

/** Repeats `pass` until it takes less than `goalMs`, stops getting shorter, or returns false. */
export async function catchUp(goalMs: number, pass: () => Promise<boolean>): Promise<void> {
  let previousMs = Number.POSITIVE_INFINITY;
  for (let count = 0; count < maxPasses; count++) {
    const begin = performance.now();
    if (!(await pass())) return;
    const elapsedMs = performance.now() - begin;
    if (elapsedMs < goalMs || elapsedMs > previousMs * requiredShrink) return;
    previousMs = elapsedMs;
  }
}
