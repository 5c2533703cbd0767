/**
 * Types and statistics for benchmark results. Each figure has Ryokan's measurement and, where one exists, the
 * baseline from the raw tool.
 */
import type { RowId } from '../page/rows.ts';

/** Median, minimum and maximum of repeated measurements. `count` is 1 for a single measurement. */
export interface Spread {
  readonly median: number;
  readonly min: number;
  readonly max: number;
  readonly count: number;
}

export interface Target {
  /** Human-readable target, such as `at most 40 ms on top`. */
  readonly text: string;
  readonly met: boolean;
}

/** Puts a figure into a row of docs/performance.md. Figures with the same ID are one measurement with several baselines. */
export interface RowLabel {
  readonly id: RowId;
  /** The amount of work, such as `100 guests`. */
  readonly size?: string;
  /** What `raw` measures. Without it, the page shows no baseline. */
  readonly baseline?: string;
}

export interface Figure {
  /** Name of the benchmark that produced the figure, as used in `--only NAME`. */
  readonly bench: string;
  readonly name: string;
  /** Unit, such as `ms`, `MB` or `1/s`. */
  readonly unit: string;
  readonly ours: Spread;
  /** Baseline measured in the same run, with the raw tool or with the commit of `--against`. */
  readonly raw?: Spread;
  /** Comparison with the baseline, such as `×1.20` or `+31 ms`. */
  readonly comparison?: string;
  readonly target?: Target;
  readonly row?: RowLabel | undefined;
}

/** A figure without the name of its benchmark. */
export type Measured = Omit<Figure, 'bench'>;

export interface BenchContext {
  /** Prints a progress message to stderr. */
  readonly note: (line: string) => void;
}

/** Thrown when a benchmark cannot run on this machine. The message gives the reason. */
export class CannotMeasure extends Error {}

export type Bench = (context: BenchContext) => Promise<Measured[]>;

/**
 * Summarizes measurements. Throws if the list is empty, because a benchmark without measurements has failed.
 */
export function spread(values: readonly number[]): Spread {
  const sorted = [...values].sort((a, b) => a - b);
  const [min] = sorted;
  const max = sorted.at(-1);
  if (min === undefined || max === undefined) throw new Error('nothing was measured');
  return { median: quantile(sorted, 0.5), min, max, count: sorted.length };
}

export const single = (value: number): Spread => spread([value]);

/** Returns the quantile `q` (0 to 1) of the sorted values, using linear interpolation. */
export function quantile(sorted: readonly number[], q: number): number {
  const at = (sorted.length - 1) * q;
  const low = sorted[Math.floor(at)];
  const high = sorted[Math.ceil(at)];
  if (low === undefined || high === undefined) throw new Error('quantile of nothing');
  return low + (high - low) * (at - Math.floor(at));
}

/**
 * Returns the median of `combine(ours, raw)` across rounds. The two measurements of a round run back to back,
 * so a temporary slowdown of the machine affects both.
 */
export function pairwise(
  ours: readonly number[],
  raw: readonly number[],
  combine: (ours: number, raw: number) => number,
): number {
  return spread(ours.map((value, i) => combine(value, raw[i] ?? Number.NaN))).median;
}

export const asSize = (mib: number): string => (mib % 1024 === 0 ? `${mib / 1024} GiB` : `${mib} MiB`);
export const asRatio = (value: number): string => `×${value.toFixed(2)}`;
export const asDifference = (value: number, unit: string, decimals = 0): string =>
  `${value < 0 ? '−' : '+'}${Math.abs(value).toFixed(decimals)} ${unit}`;

/** Compares the durations of paired rounds. The target is that Ryokan takes at most `maxMs` longer. */
export function overhead(
  ours: readonly number[],
  raw: readonly number[],
  maxMs: number,
): Omit<Measured, 'name'> {
  const overheadMs = pairwise(ours, raw, (a, b) => a - b);
  return {
    unit: 'ms',
    ours: spread(ours),
    raw: spread(raw),
    comparison: asDifference(overheadMs, 'ms'),
    target: { text: `at most ${maxMs} ms on top`, met: overheadMs <= maxMs },
  };
}
