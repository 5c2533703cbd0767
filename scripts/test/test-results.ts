/** Combines the results of test files and their retries, and prints the summary of a run. */
import { printLine } from '@ryokan/admin/terminal.ts';

/** File descriptor on which test-reporter.ts sends a `FileResult` per line. A later line replaces an earlier one. */
export const resultDescriptor = 3;
/** File descriptor whose other end the runner closes to make test-reporter.ts cancel the run. */
export const cancelDescriptor = 4;

export interface SkippedTest {
  readonly name: string;
  readonly reason: string;
}

export interface FileResult {
  /** Path relative to the checkout, or undefined for errors that are not tied to a file. */
  readonly file?: string;
  readonly passed: readonly string[];
  /** Test names, or `<file>: <message>` for a failed import or hook. */
  readonly failed: readonly string[];
  /** One line for each error of a failed test, so that the end of a long log is enough to diagnose it. */
  readonly errors?: readonly string[];
  readonly skipped: readonly SkippedTest[];
  readonly seconds?: number;
  /** Folder with the logs of a failed file. */
  readonly logFolder?: string;
}

export interface FinalResult extends FileResult {
  /** Tests that passed only on the second try. They count neither as passed nor as failed. */
  readonly flaky?: readonly string[];
}

/** Combines both tries of a file. `logFolder` of the result refers to the first try. */
export function mergeRetry(first: FileResult, retry: FileResult): FinalResult {
  const wasSkipped = ({ skipped }: FileResult, test: string) => skipped.some(({ name }) => name === test);
  // A failed `beforeAll` hook skips the tests. Tests that were skipped on the first try and pass on the
  // second therefore also count as flaky.
  const isFlaky = (name: string) => first.failed.includes(name) || wasSkipped(first, name);
  const failed = [...retry.failed, ...first.failed.filter((name) => wasSkipped(retry, name))];
  const flaky = retry.passed.filter(isFlaky);
  return {
    ...first,
    passed: retry.passed.filter((name) => !isFlaky(name)),
    failed,
    errors: [...new Set([...(first.errors ?? []), ...(retry.errors ?? [])])],
    skipped: retry.skipped.filter(({ name }) => !failed.includes(name)),
    // If no individual test failed on the first try, the failure came from an `afterAll` hook.
    flaky: failed.length + flaky.length === 0 ? first.failed : flaky,
  };
}

/** Counts each of the `required` files in which no test ran as a failure. */
export const failIfSkipped = (results: readonly FinalResult[], required: readonly string[]): FinalResult[] =>
  results.map((result) => {
    const { file = '', passed, failed, flaky = [] } = result;
    if (!required.includes(file) || passed.length + failed.length + flaky.length > 0) return result;
    return { ...result, failed: [`${file}: no test of this safety invariant ran; see the reasons above`] };
  });

/**
 * Prints the summary and returns the exit code. A run in which no test ran counts as a failure. `earlier` holds the
 * counts of a preceding run that belong in the totals.
 */
export function printTestSummary(
  results: readonly FinalResult[],
  earlier = { passed: 0, skipped: 0 },
): number {
  const passed = results.flatMap((result) => result.passed).length;
  const failed = results.flatMap((result) => result.failed);
  const flaky = results.flatMap((result) => result.flaky ?? []);
  const skipped = results.flatMap((result) => result.skipped).map(({ name, reason }) => `${name}: ${reason}`);
  printList('Skipped', skipped);
  printList('Flaky (passed only on the second try)', flaky);
  printList('Failed', failed);
  printList(
    'Errors',
    results.flatMap((result) => result.errors ?? []),
  );
  printList('Logs of the first try', [...new Set(results.flatMap((result) => result.logFolder ?? []))]);
  const anyRan = passed + failed.length + flaky.length > 0;
  printLine(anyRan ? '' : '\nNo test ran.\n');
  if (flaky.length > 0) printLine(`${flaky.length} flaky`);
  printLine(
    `${passed + earlier.passed} passed, ${failed.length} failed, ${skipped.length + earlier.skipped} skipped`,
  );
  return anyRan && failed.length === 0 ? 0 : 1;
}

export function printList(title: string, lines: readonly string[]): void {
  if (lines.length > 0) printLine(`\n${title}:`);
  for (const line of lines) printLine(`  ${line}`);
}
