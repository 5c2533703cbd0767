import { expect, test } from 'vitest';
import { bed, useTestbed } from '../../api/handlers/storage/testing/local-storage-testbed.ts';
import { registerGuest, updateGuestConfigFile, withoutConfigLock } from '../../guests/core/guest-store.ts';
import { testTask } from '../../node/testing/services.ts';
import type { Locks } from '../../tasks/locks.ts';
import { whileLocked } from './guest-lock.ts';

useTestbed();

test('a backup waits for a rollback in progress, but not for an interrupted one', async () => {
  const { services } = bed;
  await registerGuest(services.store, 'qemu', 'pve1', 100, 'lock: rollback\n', 'test');
  const backUp = (locks: Locks) =>
    whileLocked({ ...services, locks }, { type: 'qemu', vmid: 100 }, 10_000, testTask(), async () => 'done');
  await expect(backUp(services.locks)).rejects.toThrow('locked (rollback)');
  const heldByRollback: Locks = {
    holder: () => 'UPID:rollback',
    async with(_name, work) {
      await updateGuestConfigFile(services, 100, 'test', withoutConfigLock);
      return work();
    },
  };
  expect(await backUp(heldByRollback)).toBe('done');
});
