/**
 * Tests that a refused change of a storage has no effect, and that no change loses an encryption key.
 *
 * @module-tag safety
 */
import { mkdir, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { withStoredBackup } from '../../../backup/core/source.ts';
import { driverHost, withProbeHost } from '../../../storage/core/driver-host.ts';
import { DataKey, formatKeyFile } from '../../../storage/datastore/data-key.ts';
import { Testbed } from './testing/storage-testbed.ts';

let bed: Testbed;
let path: string;
beforeEach(async () => {
  bed = await Testbed.make();
  path = await mkdtemp(join(tmpdir(), 'ryokan-keys-'));
});
afterEach(async () => {
  await bed.cleanup();
  await rm(path, { recursive: true });
});

const add = (storage: string, options: object = {}) =>
  bed.call('POST', '/storage', { storage, type: 'dir', path, content: 'backup', deduplicate: 1, ...options });
const newKey = { 'encryption-key': 'autogen' };
const documents = () => bed.services.store.list('');

async function backUp(text: string): Promise<string> {
  const { datastore } = await bed.services.storage.driver('store');
  const backup = await datastore?.begin({ type: 'ct', vmid: 100, time: 1000 });
  await backup?.addBlob('pct.conf', Buffer.from(text));
  await backup?.finish();
  return `backup/${backup?.name}`;
}

const read = async (volid: string) =>
  String(await withStoredBackup(bed.services.storage, volid, (backup) => backup.blob('pct.conf')));

test('a change with a stale digest writes nothing', async () => {
  await add('store', newKey);
  const before = documents();
  expect((await bed.call('PUT', '/storage/store', { ...newKey, digest: '0'.repeat(40) })).status).not.toBe(
    200,
  );
  expect(documents()).toEqual(before);
});

test('keys and folder approvals are not saved when storage.cfg cannot be written', async () => {
  const { store } = bed.services;
  const commit = store.commit.bind(store);
  vi.spyOn(store, 'commit').mockImplementation((conditions, writes, options) =>
    writes.some((write) => write.path === 'storage.cfg')
      ? Promise.reject(new Error('no quorum'))
      : commit(conditions, writes, options),
  );
  const before = documents();
  expect((await add('store', newKey)).status).toBe(500);
  expect(documents()).toEqual(before);
});

test('of two concurrent creations, the refused one does not replace the key', async () => {
  const responses = await Promise.all([add('store', newKey), add('store', newKey)]);
  expect(responses.filter(({ status }) => status === 200).map(({ data }) => data)).toMatchObject([
    { config: { 'encryption-key': bed.services.store.get('priv/storage/store.enc')?.text } },
  ]);
});

test('probing a definition does not touch the runtime files of the storage in use', async () => {
  const context = { ...bed.services, node: 'pve1' };
  const { runFolder } = driverHost(context, 'ceph');
  const writeKeyring = async (folder: string, text: string) => {
    await mkdir(folder, { recursive: true });
    await writeFile(join(folder, 'keyring'), text);
  };
  await writeKeyring(runFolder, 'in use');
  await withProbeHost(context, 'ceph', {}, (host) => writeKeyring(host.runFolder, 'refused'));
  expect(await readFile(join(runFolder, 'keyring'), 'utf8')).toBe('in use');
  expect(await readdir(join(runFolder, '..'))).toEqual(['ceph']);
});

test('backups stay readable after their key is replaced or deleted and the storage is removed', async () => {
  await add('store', newKey);
  // Earlier versions saved only the current key.
  const legacy = { path: 'priv/storage/store.enc', text: formatKeyFile(DataKey.create()) };
  await bed.services.store.commit([], [legacy]);
  const first = await backUp('first');
  await bed.call('PUT', '/storage/store', newKey);
  const second = await backUp('second');
  expect(await read(`store:${first}`)).toBe('first');
  await bed.call('PUT', '/storage/store', { delete: 'encryption-key' });
  expect(await read(`store:${second}`)).toBe('second');
  await bed.call('PUT', '/storage/store', newKey);
  const third = await backUp('third');
  await bed.call('DELETE', '/storage/store');
  await add('other');
  const contents = await Promise.all([first, second, third].map((name) => read(`other:${name}`)));
  expect(contents).toEqual(['first', 'second', 'third']);
});
