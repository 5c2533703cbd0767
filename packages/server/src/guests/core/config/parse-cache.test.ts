import { expect, test } from 'vitest';
import { MemoryStore } from '../../../config-store/memory-store.ts';
import { guestProperties, intactProperties } from '../guest-store.ts';

const path = 'nodes/one/lxc/100.conf';

test('parses a config once for all readers, and again after a change', async () => {
  const store = new MemoryStore();
  await store.commit([], [{ path, text: 'memory: 64\n' }]);
  expect(intactProperties(store, 'lxc', 'one', 100)).toBe(guestProperties(store, 'lxc', 'one', 100));
  await store.commit([], [{ path, text: 'memory: 128\nrubbish\n' }]);
  expect(guestProperties(store, 'lxc', 'one', 100).memory).toBe('128');
  expect(() => intactProperties(store, 'lxc', 'one', 100)).toThrow(path);
});
