import { expect, test, vi } from 'vitest';
import { MemoryStore } from './memory-store.ts';
import { withPreloadedGuests } from './preloaded.ts';

test('returns the documents of many guests with a bounded number of queries', async () => {
  const store = new MemoryStore();
  await store.commit([], [{ path: 'vmlist/1099', text: 'qemu pve1\n' }]);
  const get = vi.spyOn(store, 'get');
  const view = withPreloadedGuests(store);
  const found = Array.from({ length: 1000 }, (_, number) => view.get(`vmlist/${100 + number}`));
  expect(found.flatMap((doc) => doc?.path ?? [])).toEqual(['vmlist/1099']);
  expect(get.mock.calls.length).toBeLessThanOrEqual(300);
});

test('loads no guest configs for a report that reads only the backup states', () => {
  const store = new MemoryStore();
  const list = vi.spyOn(store, 'list');
  const view = withPreloadedGuests(store);
  for (let vmid = 100; vmid < 1100; vmid++) view.get(`backup-state/${vmid}.json`);
  expect(list.mock.calls).toEqual([['backup-state/']]);
});
