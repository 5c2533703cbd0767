/** Combines the results of test files into the result of a suite. */
import type { FileResult } from './test-reporter.ts';

export interface SuiteResult {
  readonly passed: number;
  /** Test names, or `<file>: <message>` for a file that could not be loaded. */
  readonly failed: readonly string[];
  /** Flaky tests, which failed at first and passed when their file was retried. */
  readonly unsteady: readonly string[];
  readonly skipped: ReadonlyArray<{ readonly name: string; readonly reason: string }>;
}

/** Totals a run. For a file that was retried, the result of the retry counts. */
export function mergeRetryResults(first: readonly FileResult[], retried: readonly FileResult[]): SuiteResult {
  const later = new Set(retried.map(({ file }) => file));
  const last = [...first.filter(({ file }) => file === undefined || !later.has(file)), ...retried];
  const failed = last.flatMap((result) => result.failed);
  return {
    passed: last.reduce((sum, result) => sum + result.passed, 0),
    failed,
    unsteady: first.flatMap((result) => result.failed).filter((name) => !failed.includes(name)),
    skipped: last.flatMap((result) => result.skipped),
  };
}
