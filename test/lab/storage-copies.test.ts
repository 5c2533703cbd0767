/**
 * Copies disks between the storage types that need the kernel of a lab guest.
 *
 * @module-tag safety
 */
import { expect, test } from 'vitest';
import { allPassed, driverTimeoutMs, runDriverTests } from '../support/storage/driver-lab.ts';

test(
  'copies disks between storages of different types',
  async () => {
    expect(await runDriverTests('copies between storages')).toMatch(allPassed);
  },
  driverTimeoutMs,
);
