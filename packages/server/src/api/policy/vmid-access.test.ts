import type { Privilege } from '@ryokan/api/privileges.ts';
import { partial } from '@ryokan/api/testing/partial.ts';
import { expect, test } from 'vitest';
import { MemoryStore } from '../../config-store/memory-store.ts';
import { unusedVmid } from '../../guests/core/next-vmid.ts';
import type { StorageManager, Volume } from '../../storage/core/manager.ts';
import { authorizeVmidUse } from './vmid-access.ts';

const volume: Volume = {
  volid: 'local:100/vm-100-disk-7.raw',
  name: '100/vm-100-disk-7.raw',
  vmid: 100,
  content: 'images',
  format: 'raw',
  size: 1,
  used: 0,
};
/** VMID 100 has a leftover disk but no guest. A second storage is offline. */
const storage = partial<StorageManager>({
  configs: () => ['local', 'gone'].map((name) => ({ storage: name, type: 'dir', properties: {} })),
  list: async (name: string, filter: { vmid?: number } = {}) => {
    if (name === 'gone') throw new Error('offline');
    return filter.vmid === 100 ? [volume] : [];
  },
});

test('skips a VMID with leftover disks when picking the next free one', async () => {
  const store = new MemoryStore();
  expect(await unusedVmid({ store, storage })).toBe(101);
  await store.commit([], [{ path: 'vmlist/101', text: 'qemu pve1\n' }]);
  expect(await unusedVmid({ store, storage })).toBe(102);
});

test('allows a VMID with leftover disks only for callers who can already access them', async () => {
  const outcome = (privilegesByPath: Readonly<Record<string, readonly Privilege[]>>, vmid = 100) => {
    const can = (path: string, privs: readonly Privilege[]) =>
      privs.every((priv) => privilegesByPath[path]?.includes(priv));
    return authorizeVmidUse({ storage }, { can, authorize: () => {} }, vmid).then(
      () => 'free',
      (error: Error) => error.message,
    );
  };
  expect(await outcome({ '/pool/b': ['VM.Allocate'], '/storage/local': ['Datastore.Audit'] })).toMatch(
    /VMID 100 is not free: an earlier guest has left disks/,
  );
  expect(await outcome({ '/storage/local': ['Datastore.Allocate'] })).toBe('free');
  expect(await outcome({ '/vms/100': ['VM.Config.Disk'], '/storage/local': ['Datastore.Audit'] })).toBe(
    'free',
  );
  expect(await outcome({}, 101)).toBe('free');
});
