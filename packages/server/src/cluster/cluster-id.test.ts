import { expect, test } from 'vitest';
import { MemoryStore } from '../config-store/memory-store.ts';
import { clusterId } from './cluster-id.ts';

test('creates one ID for concurrent callers, and only while the store is writable', async () => {
  const store = new MemoryStore();
  expect(await clusterId(store, false)).toBeUndefined();
  const [first, second] = await Promise.all([clusterId(store, true), clusterId(store, true)]);
  expect(first).toMatch(/^[a-z2-7]{20}$/);
  expect([second, await clusterId(store, false)]).toEqual([first, first]);
});
