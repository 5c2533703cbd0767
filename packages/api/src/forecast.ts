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

/**
 * Returns the number of days until `free` bytes are used up, based on a linear regression over the points.
 * Returns undefined if they cover too few days or the usage is not growing.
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
  return slope > 0 ? free / slope : undefined;
}
