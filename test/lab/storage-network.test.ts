/**
 * Tests NFS, CIFS and iSCSI storages in a lab guest whose kernel has their clients.
 *
 * @module-tag safety
 */
import { expect, test } from 'vitest';
import { testCacheDir } from '../support/images/asset-cache.ts';
import { runTestsInUserMode } from '../support/lab/user-mode-lab.ts';
import { allPassed, driverDisks, driverTimeoutMs, runDriverTests } from '../support/storage/driver-lab.ts';

test.each(['nfs', 'nfs-images', 'cifs', 'iscsi'])(
  'storage type %s passes the conformance suite',
  async (type) => {
    expect(await runDriverTests(`storage driver ${type} `)).toMatch(allPassed);
  },
  driverTimeoutMs,
);

test(
  'opens an image on an SMB share while its staging link still exists',
  async () => {
    const options = { disks: driverDisks, timeout: 600 };
    expect((await runTestsInUserMode(testCacheDir(), 'smb-links', 'hard link', options)).trim()).toMatch(
      allPassed,
    );
  },
  driverTimeoutMs,
);
