import { expect, test } from 'vitest';
import { catalog } from '../../config-store/catalog/catalog.ts';
import { MemoryStore } from '../../config-store/memory-store.ts';
import { readHostAddresses } from './host-addresses.ts';

test('returns the valid addresses of the current members', async () => {
  const store = new MemoryStore();
  await catalog.sdnHostAddresses.update(store, [], () => ({
    pve1: ['192.0.2.1', 'x'],
    former: ['192.0.2.9'],
  }));
  expect(readHostAddresses(store, { pve1: {}, pve2: {} })).toEqual(['192.0.2.1']);
});
