/** @module-tag safety */
import { afterEach, expect, test, vi } from 'vitest';
import * as disks from '../../../storage/hardware/disks/read.ts';
import { waitForImageUnmount } from './foreign-use.ts';

afterEach(() => vi.restoreAllMocks());

test('waits until the kernel has released a device that was mounted directly', async () => {
  const isHeld = vi.spyOn(disks, 'isHeldExclusively').mockResolvedValueOnce(true).mockResolvedValue(false);
  await waitForImageUnmount('/dev/null');
  expect(isHeld).toHaveBeenCalledTimes(2);
});
