/**
 * Tests LVM with snapshots as volume chains, in a lab guest whose kernel has device mapper.
 *
 * @module-tag safety
 */
import { expect, test } from 'vitest';
import { allPassed, driverTimeoutMs, runDriverTests } from '../support/storage/driver-lab.ts';

test(
  'storage type lvm-chain passes the conformance suite',
  async () => {
    expect(await runDriverTests('storage driver lvm-chain ')).toMatch(allPassed);
  },
  driverTimeoutMs,
);
