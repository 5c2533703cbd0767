/** Downsamples the last hour of a metric for sparklines. */
import type { Measurement } from './series.ts';

const step = 120;
const count = 30;

/**
 * Returns one value per two minutes up to `now`, oldest first, as a fraction of `whole`. Buckets without data
 * are null.
 */
export function trendOf(
  points: readonly Measurement[],
  key: string,
  whole: number,
  now: number,
): (number | null)[] {
  const sums = Array.from({ length: count }, () => ({ sum: 0, points: 0 }));
  const first = Math.floor(now / step) - count + 1;
  for (const point of points) {
    const slot = sums[Math.floor((point.time ?? 0) / step) - first];
    if (!slot || point[key] === undefined) continue;
    slot.sum += point[key];
    slot.points++;
  }
  return sums.map((slot) =>
    slot.points === 0 ? null : Math.round((slot.sum / slot.points / Math.max(1, whole)) * 1000) / 1000,
  );
}
