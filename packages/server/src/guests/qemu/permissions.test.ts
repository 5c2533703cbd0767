import { RyokanError } from '@ryokan/api/errors.ts';
import type { Privilege } from '@ryokan/api/privileges.ts';
import { partial } from '@ryokan/api/testing/partial.ts';
import { expect, test } from 'vitest';
import type { Caller } from '../../access/caller.ts';
import { testServices } from '../../node/testing/services.ts';
import { registerGuest } from '../core/guest-store.ts';
import { authorizeVmConfigChange } from './permissions.ts';

/** Returns a function that authorizes an import for a user who has every privilege, except on the source storage. */
async function importFrom(type: string, name: string, held: Privilege[]) {
  const services = testServices({
    storage: { configs: () => [{ storage: 'source', type, properties: {} }] },
  });
  await registerGuest(services.store, 'qemu', 'pve1', 100, '', 'test');
  const can = (path: string, privileges: readonly Privilege[]) =>
    path !== '/storage/source' || privileges.some((privilege) => held.includes(privilege));
  const caller = partial<Caller>({
    isRoot: false,
    can,
    authorize(path: string, privileges: readonly Privilege[]) {
      if (!can(path, privileges)) throw new RyokanError('forbidden', `needs ${privileges}`);
    },
  });
  const set = { scsi0: `local:0,import-from=source:${name}` };
  return () => authorizeVmConfigChange(services, caller, 100, { set, delete: [], revert: [], force: false });
}

test('lets only an administrator of an ESXi storage copy its disks', async () => {
  const disk = 'dc/store/web/web.vmdk';
  expect(await importFrom('esxi', disk, ['Datastore.Audit', 'Datastore.AllocateSpace'])).toThrow(
    'needs Datastore.Allocate',
  );
  expect(await importFrom('esxi', disk, ['Datastore.Allocate'])).not.toThrow();
});

test('lets an auditor of a storage import an uploaded image', async () => {
  expect(await importFrom('dir', 'import/web.vmdk', ['Datastore.Audit'])).not.toThrow();
});
