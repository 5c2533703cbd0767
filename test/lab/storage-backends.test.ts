/**
 * Tests ZFS and LVM storages in lab guests whose kernels support them. To test a single driver, run
 * `./ryokan test lab storage-backends -t lvmthin`.
 *
 * @module-tag safety
 */
import { expect, test } from 'vitest';
import { testCacheDir } from '../support/images/asset-cache.ts';
import { bundleInside, KernelLab } from '../support/lab/kernel-lab.ts';
import {
  allPassed,
  driverDisks,
  driverTimeoutMs,
  guestTimeoutSeconds,
  runDriverTests,
} from '../support/storage/driver-lab.ts';

test(
  'storage type zfspool passes the conformance suite',
  async () => {
    const lab = await KernelLab.boot(testCacheDir(), driverDisks);
    try {
      await lab.addZfs(testCacheDir());
      await bundleInside('driver-process');
      const only = 'storage driver zfspool |copies between ZFS';
      expect(await lab.runTests('storage-drivers', { only, timeout: guestTimeoutSeconds })).toMatch(
        allPassed,
      );
    } finally {
      await lab.remove();
    }
  },
  driverTimeoutMs,
);

test(
  'adopts the guests on the ZFS pools of a failed host',
  async () => {
    const lab = await KernelLab.boot(testCacheDir(), [1, 1, 1]);
    try {
      await lab.addZfs(testCacheDir());
      expect(await lab.runTests('adopt-zfs', { timeout: 1500 })).toMatch(
        /[1-9]\d* passed, 0 failed, 0 skipped$/,
      );
    } finally {
      await lab.remove();
    }
  },
  driverTimeoutMs,
);

test.each(['lvmthin', 'lvm'])(
  'storage type %s passes the conformance suite',
  async (type) => {
    expect(await runDriverTests(`storage driver ${type} `)).toMatch(allPassed);
  },
  driverTimeoutMs,
);
