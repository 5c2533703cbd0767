/** Runs the tests of the storage drivers on User-Mode Linux. */
import { testCacheDir } from '../images/asset-cache.ts';
import { runTestsInUserMode } from '../lab/user-mode-lab.ts';

export const driverDisks = [8, 4, 4, 4];
export const allPassed = /[1-9]\d* passed, 0 failed, \d+ skipped$/;
export const guestTimeoutSeconds = 5400;
/** Includes building the lab's image. */
export const driverTimeoutMs = (guestTimeoutSeconds + 1800) * 1000;

/** Returns the output of the tests whose title matches `only`. */
export async function runDriverTests(only: string): Promise<string> {
  const options = { disks: driverDisks, timeout: guestTimeoutSeconds };
  return (await runTestsInUserMode(testCacheDir(), 'storage-drivers', only, options)).trim();
}
