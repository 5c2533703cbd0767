/** Locates the logs of a test run. Each test file has its own folder, which is kept only if the file fails. */
import { join } from 'node:path';

/** Environment variable with the log folder of the current vitest run. Set by run-suite.ts. */
export const runLogsVariable = 'RYOKAN_TEST_RUN_LOGS';

/** Returns the log folder for a test file, given relative to the checkout, or undefined if logs are off. */
export function logFolderOf(file: string): string | undefined {
  const runFolder = process.env[runLogsVariable];
  return runFolder ? join(runFolder, file.replaceAll('/', '-')) : undefined;
}
