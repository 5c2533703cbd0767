/**
 * Tests NFS, CIFS and iSCSI storages in a lab guest whose kernel has their clients.
 *
 * @module-tag safety
 */
import { expect, test } from 'vitest';
import { allPassed, driverTimeoutMs, runDriverTests } from '../support/storage/driver-lab.ts';

test.each(['nfs', 'nfs-images', 'cifs', 'iscsi'])(
  'storage type %s passes the conformance suite',
  async (type) => {
    expect(await runDriverTests(`storage driver ${type} `)).toMatch(allPassed);
  },
  driverTimeoutMs,
);
