/** The growing pause between attempts. Callers that need jitter add it to the result. */

export interface BackoffPolicy {
  readonly firstMs: number;
  readonly maxMs: number;
  /** Defaults to 2. */
  readonly factor?: number;
}

/** Returns the pause that follows `earlierPauses` others, so 0 gives `firstMs`. */
export const backoffMs = ({ firstMs, maxMs, factor = 2 }: BackoffPolicy, earlierPauses: number): number =>
  // Zero times an overflowed power would be NaN.
  Math.min(firstMs && firstMs * factor ** Math.max(earlierPauses, 0), maxMs);
