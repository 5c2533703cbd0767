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
  /** Folder with the logs of a failed file. */
  readonly logFolder?: string;
  /** The failures of a first try that the second one did not repeat. */
  readonly retried?: readonly string[];
}

/** Combines both tries of a file. A test that has failed and is then skipped stays failed. */
export function mergeRetry(first: FileResult, retry: FileResult): FileResult {
  const skippedFailures = retry.skipped.filter(({ name }) => first.failed.includes(name));
  const failed = [...retry.failed, ...skippedFailures.map(({ name }) => name)];
  return {
    // A first try that could not be started names no file.
    ...retry,
    ...first,
    passed: retry.passed,
    failed,
    errors: [...new Set([...(first.errors ?? []), ...(retry.errors ?? [])])],
    skipped: retry.skipped.filter((test) => !skippedFailures.includes(test)),
    retried: first.failed.filter((name) => !failed.includes(name)),
  };
}

/** Counts each of the `required` files in which no test ran as a failure. */
export const failIfSkipped = (results: readonly FileResult[], required: readonly string[]): FileResult[] =>
  results.map((result) => {
    const { file = '', passed, failed } = result;
    if (!required.includes(file) || passed.length + failed.length > 0) return result;
    return { ...result, failed: [`${file}: this file is required, but skipped all its tests`] };
  });

/** Prints the summary and returns the exit code. A run in which no test ran counts as a failure. */
export function printTestSummary(results: readonly FileResult[]): number {
  const all = (key: 'passed' | 'failed' | 'retried' | 'errors' | 'logFolder') =>
    results.flatMap((result) => result[key] ?? []);
  const skipped = results.flatMap(({ file, skipped }) => skipped.map(({ reason }) => `${file}: ${reason}`));
  printList('Skipped', [...new Set(skipped)]);
  printList('Passed only on the second try', all('retried'));
  printList('Failed', all('failed'));
  printList('Errors', all('errors'));
  printList('Logs', [...new Set(all('logFolder'))]);
  const [passed, failed] = [all('passed').length, all('failed').length];
  printLine(passed + failed > 0 ? '' : '\nNo test ran.\n');
  printLine(`${passed} passed, ${failed} failed, ${skipped.length} skipped`);
  return passed > 0 && failed === 0 ? 0 : 1;
}

export function printList(title: string, lines: readonly string[]): void {
  if (lines.length > 0) printLine(`\n${title}:`);
  for (const line of lines) printLine(`  ${line}`);
}
