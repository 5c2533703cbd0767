/**
 * A time series with one ring buffer per time frame. Longer time frames use coarser steps. Each point stores
 * the average and maximum of the samples in its step. An optional archive persists the points across
 * restarts, and then holds the finished ones instead of the memory.
 */

export type Timeframe = 'hour' | 'day' | 'week' | 'month' | 'year' | 'decade';

export type Measurement = Readonly<Record<string, number>>;

/** Seconds per point and number of retained points for each time frame. */
export const frames: Readonly<Record<Timeframe, { step: number; points: number }>> = {
  hour: { step: 60, points: 70 },
  day: { step: 1800, points: 70 },
  week: { step: 3 * 3600, points: 70 },
  month: { step: 12 * 3600, points: 70 },
  year: { step: 7 * 86400, points: 70 },
  decade: { step: 30 * 86400, points: 122 },
};

export interface Point {
  readonly time: number;
  count: number;
  readonly sum: Record<string, number>;
  readonly max: Record<string, number>;
}

export interface SeriesArchive {
  /** Returns the newest `count` stored points of a time frame, oldest first. */
  load(frame: Timeframe, count: number): Point[];
  save(points: readonly (readonly [Timeframe, Point])[]): void;
}

const timeframes = Object.keys(frames) as Timeframe[];

export class Series {
  /** The points that may differ from the archive. A time frame has no ring before its first sample. */
  private readonly rings = new Map<Timeframe, Point[]>();

  constructor(private readonly archive?: SeriesArchive) {}

  /** Saves the points that are not yet archived. Call this before the process exits. */
  flush(): void {
    const points = [...this.rings].flatMap(([frame, ring]) => ring.map((point) => [frame, point] as const));
    if (points.length > 0) this.archive?.save(points);
  }

  add(time: number, values: Measurement): void {
    const entries = Object.entries(values);
    for (const frame of timeframes) {
      const point = this.pointAt(frame, time - (time % frames[frame].step));
      point.count++;
      for (const [key, value] of entries) {
        point.sum[key] = (point.sum[key] ?? 0) + value;
        point.max[key] = Math.max(point.max[key] ?? Number.NEGATIVE_INFINITY, value);
      }
    }
  }

  private pointAt(frame: Timeframe, time: number): Point {
    // Points of the `hour` frame are saved only by `flush`, because they expire within about an hour anyway.
    const archive = frame === 'hour' ? undefined : this.archive;
    const capacity = archive ? 1 : frames[frame].points;
    const ring = this.rings.get(frame) ?? this.archive?.load(frame, capacity) ?? [];
    this.rings.set(frame, ring);
    const last = ring.at(-1);
    if (last?.time === time) return last;
    if (last) archive?.save([[frame, last]]);
    const point = { time, count: 0, sum: {}, max: {} };
    if (ring.push(point) > capacity) ring.shift();
    return point;
  }

  /** Returns the points of a time frame, oldest first. */
  points(frame: Timeframe): readonly Point[] {
    const { points } = frames[frame];
    const ring = this.rings.get(frame) ?? [];
    const stored = frame === 'hour' && ring.length > 0 ? [] : (this.archive?.load(frame, points) ?? []);
    const older = stored.filter(({ time }) => time < (ring[0]?.time ?? Infinity));
    return [...older, ...ring].slice(-points);
  }

  /** Returns the points of a time frame as `{time, cpu, …}` rows, oldest first. */
  read(frame: Timeframe, maximum = false): Record<string, number>[] {
    return this.points(frame).map((point) => {
      const row: Record<string, number> = { time: point.time };
      for (const [key, sum] of Object.entries(point.sum))
        row[key] = maximum ? (point.max[key] ?? 0) : sum / point.count;
      return row;
    });
  }
}
