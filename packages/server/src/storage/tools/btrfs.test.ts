/** @module-tag safety */
import { mkdtemp, rm, symlink } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { isSubvolume } from './btrfs.ts';

test('does not report a subvolume that cannot be read as missing', async () => {
  const folder = await mkdtemp('/tmp/ryokan-subvolume-');
  onTestFinished(() => rm(folder, { recursive: true }));
  await symlink('loop', join(folder, 'loop'));
  expect(await isSubvolume(join(folder, 'missing'))).toBe(false);
  await expect(isSubvolume(join(folder, 'loop/subvolume'))).rejects.toThrow(/ELOOP/);
});
