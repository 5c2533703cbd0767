import { afterEach, beforeEach, expect, test } from 'vitest';
import { Testbed } from '../../api/handlers/storage/testing/storage-testbed.ts';
import { usedGuestIdsPath } from '../../config-store/documents/used-guest-ids.ts';
import { claimTemporaryGuest, guestOwner, removeGuest } from '../../guests/core/guest-store.ts';
import { guestUndos } from '../../guests/guest-undos.ts';
import { UndoTable } from '../../tasks/undo.ts';
import { dropGuest } from './temporary-guest.ts';

let bed: Testbed;
beforeEach(async () => {
  bed = await Testbed.make();
  await claimTemporaryGuest(bed.services.store, 'qemu', 'pve1', 100, { upid: 'UPID:own', user: 'test' });
});
afterEach(() => bed.cleanup());

test('does not record the VMID of a temporary guest as used', async () => {
  const { store } = bed.services;
  await store.commit([], [{ path: 'nodes/pve1/qemu-server/100.conf', text: 'cores: 1\n' }]);
  await dropGuest(bed.services, 100, { log() {}, warn() {} });
  expect(guestOwner(store, 100)).toBeUndefined();
  expect(store.get(usedGuestIdsPath)).toBeUndefined();
});

test('does not record the VMID if the restore of the temporary guest fails', async () => {
  await removeGuest(bed.services.store, 'qemu', 'pve1', 100, 'undo');
  expect(bed.services.store.get(usedGuestIdsPath)).toBeUndefined();
});

test.each([
  ['removes the claim of its own task', 'UPID:own', undefined],
  ['keeps the claim of a competing task', 'UPID:other', 'pve1'],
])('the undo that precedes a claim %s', async (_, upid, node) => {
  const undos = new UndoTable({ isClustered: false, catchUp: async () => {} });
  guestUndos(undos, bed.services);
  await undos.run({ name: 'guest.remove-temporary-claim', args: { vmid: 100, upid } });
  expect(guestOwner(bed.services.store, 100)?.node).toBe(node);
});
