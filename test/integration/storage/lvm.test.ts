/**
 * Tests the `lvmthin` and `lvm` storage types on a kernel with device mapper support. The full conformance
 * suite runs in test/lab.
 *
 * @module-tag safety
 */
import { thinPools } from '@ryokan/server/storage/core/config/scan.ts';
import { expect, it } from 'vitest';
import { testCacheDir } from '../../support/images/asset-cache.ts';
import { runTestsOnHostRoot } from '../../support/lab/user-mode-lab.ts';

it('stores disks, snapshots and clones in a volume group', async () => {
  const output = await runTestsOnHostRoot(testCacheDir(), 'storage-lvm', { disks: [2], timeout: 1200 });
  expect(output.trim()).toMatch(/8 passed, 0 failed, 0 skipped$/);
}, 1_230_000);

it.each(['ryokan-missing', '..'])('reports that the volume group %s does not exist', async (name) => {
  await expect(thinPools(name)).rejects.toThrow(`'${name}' does not exist`);
});
