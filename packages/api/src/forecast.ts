/** Predicts when a storage will be full from its usage history. */

export interface SpacePoint {
  /** Seconds since the epoch. */
  readonly time: number;
  /** Used space in bytes. */
  readonly used: number;
}

const daySeconds = 86_400;
/** A few hours of growth are not enough to predict months. */
const minHistoryDays = 2;
/** Points are averages over 12 hours, so a copy that takes a night raises up to three of them. */
const stepDays = 1.5;

/**
 * Returns the number of days until `free` bytes are used up, based on a linear regression over the points.
 * Returns undefined if they cover too few days or the usage has grown at most once.
 */
export function daysUntilFull(points: readonly SpacePoint[], free: number): number | undefined {
  const [first, last] = [points[0], points.at(-1)];
  if (!first || !last || last.time - first.time < minHistoryDays * daySeconds) return undefined;
  const days = points.map(({ time }) => (time - first.time) / daySeconds);
  const mean = (values: readonly number[]) => values.reduce((sum, value) => sum + value, 0) / values.length;
  const [meanDay, meanUsed] = [mean(days), mean(points.map(({ used }) => used))];
  const spread = days.reduce((sum, day) => sum + (day - meanDay) ** 2, 0);
  const slope =
    points.reduce((sum, { used }, i) => sum + ((days[i] ?? 0) - meanDay) * (used - meanUsed), 0) / spread;
  const growth = Math.min(slope, growthWithoutLargestStep(points, first, last));
  return growth > 0 ? free / growth : undefined;
}

/** Returns the growth in bytes per day that remains without the steepest period, such as that of one import. */
function growthWithoutLargestStep(
  points: readonly SpacePoint[],
  first: SpacePoint,
  last: SpacePoint,
): number {
  const rates = points.map((start) => {
    const end = points.find(({ time }) => time >= start.time + stepDays * daySeconds) ?? last;
    const seconds = last.time - end.time + (start.time - first.time);
    const bytes = last.used - end.used + (start.used - first.used);
    // Averages of a constant usage differ by rounding errors.
    return seconds > 0 ? (Math.round(bytes) / seconds) * daySeconds : 0;
  });
  return Math.min(...rates);
}
