import { expect, onTestFinished, test, vi } from 'vitest';
import { MemoryStore } from '../config-store/memory-store.ts';
import { registerGuest } from '../guests/core/guest-store.ts';
import { updateQuota } from '../guests/core/quota/quotas.ts';
import { reserveStart } from '../guests/core/quota/reserve.ts';
import { guestDrivers } from '../guests/drivers.ts';
import { withGuestHooks } from '../guests/transaction-hooks.ts';
import { testServices, testTask } from '../node/testing/services.ts';
import { restartAfterBackup } from './restart-guest.ts';

test('starts a guest again although its pool is above a running limit', async () => {
  const store = withGuestHooks(new MemoryStore());
  await store.commit([], [{ path: 'user.cfg', text: 'pool:a::100::\n' }]);
  await registerGuest(store, 'lxc', 'pve1', 100, 'cores: 2\n', 'root@pam');
  await updateQuota(store, 'a', 'root@pam', () => ({ limits: { 'running-cpus': 1 } }));
  await expect(reserveStart(store, 100)).rejects.toThrow('running guests');
  const start = vi
    .spyOn(guestDrivers.lxc.lifecycle, 'start')
    .mockImplementation(() => reserveStart(store, 100));
  onTestFinished(() => start.mockRestore());
  await restartAfterBackup(testServices({ store }), 100, testTask());
  expect(start).toHaveBeenCalledOnce();
});
