/**
 * The metrics of a guest across the cluster. Each node keeps what it has recorded itself, so the history of a guest
 * that has moved is spread over several nodes.
 */
import type { Measurement, Timeframe } from './series.ts';

export interface HistoryQuery {
  readonly timeframe: Timeframe;
  readonly cf?: 'AVERAGE' | 'MAX' | undefined;
}

export interface GuestPoints {
  readonly vmid: number;
  readonly points: Measurement[];
}

/**
 * Returns the points of one guest in time order. If a guest moved within a point's interval, two nodes have that
 * point, and the one that comes first in `recorded` is used.
 */
export function mergePoints(vmid: number, recorded: readonly GuestPoints[]): Measurement[] {
  const byTime = new Map<number, Measurement>();
  for (const point of recorded.flatMap((entry) => (entry.vmid === vmid ? entry.points : [])))
    if (point.time !== undefined && !byTime.has(point.time)) byTime.set(point.time, point);
  return [...byTime].sort(([a], [b]) => a - b).map(([, point]) => point);
}
