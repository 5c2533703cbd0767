/**
 * A time series with one ring buffer per time frame. Longer time frames use coarser steps. Each point stores
 * the average and maximum of the samples in its step. An optional archive persists the points across
 * restarts.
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
  /** Returns the stored points, oldest first. */
  load(): (readonly [Timeframe, Point])[];
  save(points: readonly (readonly [Timeframe, Point])[]): void;
}

export class Series {
  private readonly rings = new Map<Timeframe, Point[]>();

  constructor(private readonly archive?: SeriesArchive) {
    for (const [frame, point] of archive?.load() ?? []) {
      const ring = this.rings.get(frame) ?? [];
      this.rings.set(frame, ring);
      ring.push(point);
    }
  }

  /** Saves the points that are not yet archived. Call this before the process exits. */
  flush(): void {
    const points = [...this.rings].flatMap(([frame, ring]) =>
      // Points of the `hour` frame are saved only here, because they expire within about an hour anyway.
      (frame === 'hour' ? ring : ring.slice(-1)).map((point) => [frame, point] as const),
    );
    this.archive?.save(points);
  }

  add(time: number, values: Measurement): void {
    for (const [frame, { step, points }] of Object.entries(frames) as [
      Timeframe,
      { step: number; points: number },
    ][]) {
      const start = time - (time % step);
      const ring = this.rings.get(frame) ?? [];
      this.rings.set(frame, ring);
      let last = ring[ring.length - 1];
      if (last?.time !== start) {
        if (last && frame !== 'hour') this.archive?.save([[frame, last]]);
        last = { time: start, count: 0, sum: {}, max: {} };
        ring.push(last);
        if (ring.length > points) ring.shift();
      }
      last.count++;
      for (const [key, value] of Object.entries(values)) {
        last.sum[key] = (last.sum[key] ?? 0) + value;
        last.max[key] = Math.max(last.max[key] ?? Number.NEGATIVE_INFINITY, value);
      }
    }
  }

  /** Returns the points of a time frame as `{time, cpu, …}` rows, oldest first. */
  read(frame: Timeframe, maximum = false): Record<string, number>[] {
    return (this.rings.get(frame) ?? []).map((point) => {
      const row: Record<string, number> = { time: point.time };
      for (const [key, sum] of Object.entries(point.sum))
        row[key] = maximum ? (point.max[key] ?? 0) : sum / point.count;
      return row;
    });
  }
}
