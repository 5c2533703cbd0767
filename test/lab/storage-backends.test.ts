/**
 * Tests storage types that need kernel support for device mapper, ZFS or network file systems, in a lab guest
 * with such a kernel. To test a single driver, run `./ryokan test lab storage-backends -t lvmthin`.
 *
 * @module-tag safety
 */
import { join } from 'node:path';
import { beforeAll, expect, test } from 'vitest';
import { run } from '../../packages/server/src/host/process/exec.ts';
import { testCacheDir } from '../support/images/asset-cache.ts';
import { bundleInside, KernelLab } from '../support/lab/kernel-lab.ts';
import { runTestsInUserMode } from '../support/lab/user-mode-lab.ts';
import { projectRoot } from '../support/node/node.ts';

const disks = [8, 4, 4, 4];
const allPassed = /[1-9]\d* passed, 0 failed, \d+ skipped$/;

beforeAll(() => run(join(projectRoot, 'ryokan'), ['build'], { timeout: 600_000 }), 600_000);

test.each(['lvmthin', 'lvm', 'lvm-chain', 'nfs', 'nfs-images', 'cifs', 'iscsi'])(
  'storage type %s passes the conformance suite',
  async (type) => {
    const only = `storage driver ${type} `;
    const options = { disks, timeout: 3000 };
    const output = await runTestsInUserMode(testCacheDir(), 'storage-drivers', only, options);
    expect(output.trim()).toMatch(allPassed);
  },
  3_600_000,
);

test('copies disks between storages of different types', async () => {
  const options = { disks, timeout: 3000 };
  const only = 'copies between storages';
  const output = await runTestsInUserMode(testCacheDir(), 'storage-drivers', only, options);
  expect(output.trim()).toMatch(allPassed);
}, 3_600_000);

test('storage type zfspool passes the conformance suite', async () => {
  const lab = await KernelLab.boot(testCacheDir(), disks);
  try {
    await lab.addZfs(testCacheDir());
    await bundleInside('driver-process');
    const only = 'storage driver zfspool |copies between ZFS';
    expect(await lab.runTests('storage-drivers', { only, timeout: 3000 })).toMatch(allPassed);
  } finally {
    await lab.remove();
  }
}, 3_600_000);

test('adopts the guests on the ZFS pools of a failed host', async () => {
  const lab = await KernelLab.boot(testCacheDir(), [1, 1, 1]);
  try {
    await lab.addZfs(testCacheDir());
    expect(await lab.runTests('adopt-zfs', { timeout: 1500 })).toMatch(
      /[1-9]\d* passed, 0 failed, 0 skipped$/,
    );
  } finally {
    await lab.remove();
  }
}, 3_600_000);
