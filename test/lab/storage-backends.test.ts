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

test.each([
  ['passes the conformance suite', 'storage driver zfspool (?!.*replicates)|copies between ZFS'],
  ['replicates guests', 'storage driver zfspool .*replicates'],
])(
  'storage type zfspool %s',
  async (_title, only) => {
    const lab = await KernelLab.boot(testCacheDir(), driverDisks);
    try {
      await lab.addZfs(testCacheDir());
      await bundleInside('driver-process');
      // The lab has the same Debian release as the host.
      await lab.run('cp /host/usr/bin/rsync /host/usr/bin/bwrap /usr/bin');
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
