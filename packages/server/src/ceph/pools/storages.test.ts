import { partial } from '@ryokan/api/testing/partial.ts';
import { afterEach, expect, it, vi } from 'vitest';
import { update } from '../../config-store/store.ts';
import { testServices } from '../../node/testing/services.ts';
import * as definitions from '../../storage/core/config/definitions.ts';
import { storageConfigPath } from '../../storage/core/config/storage-config.ts';
import type { CephServices } from '../ceph-services.ts';
import { readCephConf } from '../config/documents.ts';
import * as localFiles from '../config/local-files.ts';
import { managedNode } from '../testing/ceph-testbed.ts';
import { fakePrograms } from '../testing/fake-programs.fixture.ts';
import { addStorage, renewedLogin } from './storages.ts';

afterEach(() => vi.restoreAllMocks());

async function nodeWith(storageConfig: string): Promise<CephServices> {
  const services = testServices(await managedNode());
  await update(services.store, storageConfigPath, () => storageConfig);
  vi.spyOn(localFiles, 'readLocalCopy').mockReturnValue(readCephConf(services.store));
  fakePrograms({ ceph: { 'auth ls': { auth_dump: [] }, 'pool ls': [], 'get-or-create': 'key' } });
  return services;
}

it.each([
  [0, []],
  [1, [expect.stringContaining('is disabled')]],
])('warns only if the storage of a recreated file system is disabled: %i', async (disable, warnings) => {
  const services = await nodeWith(`cephfs: files\n\tfs-name files\n\tdisable ${disable}\n`);
  vi.spyOn(definitions, 'updateDefinition').mockResolvedValue(partial({}));
  const task = { user: 'root@pam', signal: new AbortController().signal, log() {}, warn: vi.fn() };
  await addStorage(services, task, 'cephfs', 'files', { 'fs-name': 'files' });
  expect(task.warn.mock.calls.map(String)).toEqual(warnings);
});

it.each([
  ['renews the key if an update repeats the issued user', 'ryokan-rbd-vms', 'ryokan-rbd-vms+ec'],
  ['issues no key if an update names another user', 'admin', undefined],
])('%s', async (_title, username, expected) => {
  const services = await nodeWith('rbd: vms\n\tpool vms\n\tusername ryokan-rbd-vms\n');
  expect((await renewedLogin(services, 'vms', { username, 'data-pool': 'ec' }, [])).username).toBe(expected);
});
