/** @module-tag safety */
import { afterEach, expect, it, vi } from 'vitest';
import { MemoryStore } from '../../config-store/memory-store.ts';
import { update } from '../../config-store/store.ts';
import * as files from '../../host/files.ts';
import { testServices } from '../../node/testing/services.ts';
import * as daemons from '../daemons/daemon.ts';
import { fakeCeph, managedNode } from '../testing/ceph-testbed.ts';
import * as version from '../version.ts';
import { CephConf } from './ceph-conf.ts';
import { purgedPath, readCephConf } from './documents.ts';
import { initCeph } from './init.ts';
import * as keys from './keys.ts';
import * as localFiles from './local-files.ts';

afterEach(() => vi.restoreAllMocks());

/** Returns a node without daemons that has only the copies in /etc/ceph, as after a leave or a restore. */
async function nodeWithCopies() {
  fakeCeph('echo one');
  const store = new MemoryStore();
  const services = { ...(await managedNode()), store };
  const copy = new CephConf('[global]\nfsid = one\nmon_host = 192.0.2.1\n');
  vi.spyOn(localFiles, 'readLocalCopy').mockReturnValue(copy);
  vi.spyOn(localFiles, 'assertNoForeignFiles').mockReturnValue();
  vi.spyOn(localFiles, 'syncLocalFiles').mockResolvedValue();
  vi.spyOn(files, 'readTextIfPresent').mockReturnValue('key');
  vi.spyOn(keys, 'generateKeyring').mockResolvedValue('new key');
  vi.spyOn(version, 'assertCephInstalled').mockReturnValue();
  vi.spyOn(daemons, 'localDaemons').mockReturnValue([]);
  return {
    store,
    init: () => initCeph(testServices(services), {}, 'root@pam'),
    fsid: () => readCephConf(store)?.get('global', 'fsid'),
  };
}

it('recovers the cluster in /etc/ceph on a node with daemons', async () => {
  const { init, fsid } = await nodeWithCopies();
  vi.spyOn(daemons, 'localDaemons').mockReturnValue([{ type: 'mon', id: 'pve1' }]);
  await init();
  expect(fsid()).toBe('one');
});

it('neither joins nor replaces the cluster in /etc/ceph on a node without daemons', async () => {
  const { init, fsid } = await nodeWithCopies();
  await expect(init()).rejects.toThrow('has no daemons on this node');
  expect(fsid()).toBeUndefined();
});

it('replaces the cluster in /etc/ceph if it was purged', async () => {
  const { store, init, fsid } = await nodeWithCopies();
  await update(store, purgedPath, () => 'one\n');
  await init();
  expect(fsid()).toHaveLength(36);
});
