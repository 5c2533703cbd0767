import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { MemoryStore } from '../config-store/memory-store.ts';
import { registerGuest, updateGuestConfigFile, withoutConfigLock } from '../guests/core/guest-store.ts';
import { dataPaths } from '../host/paths.ts';
import { ReplicationScheduler } from './scheduler.ts';

beforeEach(() => vi.useFakeTimers());
afterEach(() => vi.useRealTimers());

test('postpones a job until the backup of its guest has finished', async () => {
  const store = new MemoryStore();
  const text = 'local: 100-0\n\ttarget pve2\n\tsource pve1\n';
  await registerGuest(store, 'qemu', 'pve1', 100, 'lock: backup\n', 'test');
  await store.commit([], [{ path: 'replication.cfg', text }]);
  const run = vi.fn(async () => {});
  const services = { store, settings: { node: 'pve1' }, paths: dataPaths('/nowhere') };
  const always = () => true;
  const parts = { services, isOnline: always, hasQuorum: always, run } as never;
  const scheduler = new ReplicationScheduler(parts);
  scheduler.open();
  await vi.advanceTimersByTimeAsync(6000);
  expect(run).not.toHaveBeenCalled();
  await updateGuestConfigFile({ store, settings: { node: 'pve1' } }, 100, 'test', withoutConfigLock);
  await vi.advanceTimersByTimeAsync(6000);
  expect(run).toHaveBeenCalledWith('100-0');
  scheduler.close();
});
