import { expect, test } from 'vitest';
import { registerGuest } from '../../guests/core/guest-store.ts';
import { currentIdentity } from '../../guests/core/identity.ts';
import { testServices } from '../../node/testing/services.ts';
import { guestUids } from './guest-uids.ts';

test('gives uids to the idle guests of this node, and to a busy one later', async () => {
  const busy = new Set(['qemu-101']);
  const services = testServices({
    locks: {
      with: <T>(_name: string, work: () => Promise<T>) => work(),
      holder: (name) => (busy.has(name) ? 'UPID:test' : undefined),
    },
  });
  const { store } = services;
  const guests = [
    [100, 'pve1', 'name: idle\n'],
    [101, 'pve1', 'name: busy\n'],
    [102, 'pve1', 'lock: migrate\n'],
    [103, 'pve2', 'name: remote\n'],
  ] as const;
  for (const [vmid, node, text] of guests) await registerGuest(store, 'qemu', node, vmid, text, 'test');
  const withUids = () => guests.flatMap(([vmid]) => (currentIdentity(store, vmid)?.uid ? vmid : []));
  const before = currentIdentity(store, 100);

  expect(await guestUids.run(services, { isUpgrade: true })).toBe('later');
  const after = currentIdentity(store, 100);
  expect([withUids(), after?.fingerprint]).toEqual([[100], before?.fingerprint]);
  busy.clear();
  expect(await guestUids.run(services, { isUpgrade: true })).toBeUndefined();
  expect([withUids(), currentIdentity(store, 100)]).toEqual([[100, 101], after]);
});
