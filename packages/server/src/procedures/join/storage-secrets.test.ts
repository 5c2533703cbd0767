/** @module-tag safety */
import { beforeEach, expect, test } from 'vitest';
import { MemoryStore } from '../../config-store/memory-store.ts';
import { driverHost, type SecretValues, secretWrites } from '../../storage/core/driver-host.ts';
import { DataKey, formatKeyFile, keysOf } from '../../storage/datastore/data-key.ts';
import { diskKey } from '../../storage/images/disk-keys.ts';
import { storageSecretWrites } from './storage-secrets.ts';

let own: MemoryStore;
let cluster: MemoryStore;
beforeEach(() => {
  own = new MemoryStore();
  cluster = new MemoryStore();
});

const contextOf = (store: MemoryStore) => ({ store, paths: { root: '/unused' }, node: 'pve2' });
const writes = (storages = new Map<string, string>()) =>
  storageSecretWrites({ node: 'pve2', own, cluster }, { storages });
const define = (store: MemoryStore, secrets: SecretValues) =>
  store.commit(
    [],
    [{ path: 'storage.cfg', text: 's3: away\n\tbucket b\n' }, ...secretWrites(store, 'away', secrets)],
  );

test('transfers the password and all backup keys of a renamed storage', async () => {
  const [old, current] = [DataKey.create(), DataKey.create()];
  await define(own, { 'encryption-key': formatKeyFile(old) });
  await define(own, { password: 'mine', 'encryption-key': formatKeyFile(current) });
  await define(cluster, { password: 'theirs' });
  await cluster.commit([], writes(new Map([['away', 'away-pve2']])));
  const host = driverHost(contextOf(cluster), 'away-pve2');
  expect(host.secret('password')).toBe('mine');
  expect(keysOf(host).key?.fingerprint).toBe(current.fingerprint);
  expect(keysOf(host).findKey?.(old.fingerprint)).toBeDefined();
  expect(driverHost(contextOf(cluster), 'away').secret('password')).toBe('theirs');
});

test('leaves the secrets of a storage that both sides have', async () => {
  await define(own, { password: 'mine' });
  await define(cluster, { password: 'theirs' });
  expect(writes()).toEqual([]);
});

test.each([false, true])(
  'transfers disk keys, and can be repeated (cluster has keys: %s)',
  async (hasKeys) => {
    const key = await diskKey(contextOf(own), 200);
    const theirs = hasKeys ? await diskKey(contextOf(cluster), 100) : undefined;
    await cluster.commit([], writes());
    expect(await diskKey(contextOf(cluster), 200)).toBe(key);
    if (theirs) expect(await diskKey(contextOf(cluster), 100)).toBe(theirs);
    expect(writes()).toEqual([]);
  },
);

test('refuses if the cluster has another key for the VMID of an encrypted disk', async () => {
  for (const store of [own, cluster]) await diskKey(contextOf(store), 100);
  expect(writes()).toEqual([]);
  const text = 'scsi0: local:100/vm-100-disk-0.luks,size=1G\n';
  await own.commit([], [{ path: 'nodes/pve2/qemu-server/100.conf', text }]);
  expect(writes).toThrow(/another disk encryption key for VMID 100/);
});
