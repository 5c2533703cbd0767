/** The results of health checks, as nodes exchange them. */
import type { Finding } from '../host/health-check.ts';

export type Severity = Finding['severity'];

const ranks: Readonly<Record<Severity, number>> = { info: 0, unknown: 1, warning: 2, danger: 3 };

/** A severity of a later release counts as a warning. */
export const rankOf = (severity: Severity): number => ranks[severity] ?? ranks.warning;

/** All times in this folder are in seconds since the epoch, unless their name or comment says otherwise. */
export const nowSeconds = (): number => Math.floor(Date.now() / 1000);

export interface SeenFinding extends Finding {
  readonly since: number;
}

export interface CheckResult {
  readonly check: string;
  readonly scope: 'node' | 'cluster';
  readonly time: number;
  /** If 0, the absence of a finding proves nothing. */
  readonly complete: 0 | 1;
  readonly findings: SeenFinding[];
  /** Changes whenever the findings do. Absent if there are none. */
  readonly revision?: string;
}

export interface NodeReport {
  /** The node's time in ms since the epoch. */
  readonly clock: number;
  /** Time in ms from the arrival of the request until `clock` was read. Absent in a node's report to itself. */
  readonly elapsed?: number;
  /** Version by program name. */
  readonly versions: Record<string, string>;
  readonly results: CheckResult[];
}

/** Which checks run before a node reports: those that are due, also the quick ones, or all. */
export type RunMode = 'due' | 'quick' | 'all';

/** Parses a JSON object. Returns an empty one for anything else, so that a damaged file cannot stop the checks. */
export function parseObject<T extends object>(text: string | undefined): Partial<T> {
  try {
    const value: unknown = JSON.parse(text ?? '{}');
    return typeof value === 'object' && value !== null && !Array.isArray(value) ? value : {};
  } catch {
    return {};
  }
}
