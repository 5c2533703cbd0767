import { afterEach, expect, test, vi } from 'vitest';
import { identifyDocument } from '../../config-store/catalog/catalog.ts';
import { setupRecordPath } from '../setup/record.ts';
import { CephConf } from './ceph-conf.ts';
import { cephDocuments, purgedPath } from './documents.ts';
import { bringsCeph, cephJoinBlockers, cephPreview } from './join.ts';
import * as localFiles from './local-files.ts';

afterEach(() => vi.restoreAllMocks());

const storeOf = (documents: Record<string, string>) => ({
  get: (path: string) => (path in documents ? { path, text: documents[path] ?? '', revision: 1 } : undefined),
});
const withCeph = (fsid: string) =>
  storeOf({
    'ceph.conf': `[global]\nfsid = ${fsid}\nmon_host = 10.0.0.1\n[mon.a]\nhost = pve1\n`,
    'priv/ceph.client.admin.keyring': 'key',
  });

test('gives the Ceph of a joining node to a cluster without Ceph, if the node has a monitor', () => {
  const parts = { node: 'pve1', own: withCeph('a'), cluster: storeOf({}) };
  expect(cephJoinBlockers(parts)).toEqual([]);
  expect(bringsCeph(parts)).toBe(true);
  expect(bringsCeph({ ...parts, node: 'pve2' })).toBe(false);
});

test("keeps the cluster's documents when both sides have the same Ceph", () => {
  const parts = { node: 'pve1', own: withCeph('a'), cluster: withCeph('a') };
  expect([cephJoinBlockers(parts), bringsCeph(parts)]).toEqual([[], false]);
});

test('blocks a join into a cluster with another Ceph', () => {
  expect(cephJoinBlockers({ node: 'pve1', own: withCeph('a'), cluster: withCeph('b') }).join()).toContain(
    'cannot be merged',
  );
});

test('reaches the same verdict from the preview of the cluster', () => {
  const cluster = storeOf(
    Object.fromEntries(cephPreview(withCeph('b')).map(({ path, text }) => [path, text])),
  );
  expect(cephJoinBlockers({ node: 'pve1', own: withCeph('a'), cluster })).toHaveLength(1);
  expect(cephJoinBlockers({ node: 'pve1', own: withCeph('b'), cluster })).toEqual([]);
});

test("blocks a join that would point the storages of a former cluster's Ceph to another Ceph", () => {
  vi.spyOn(localFiles, 'readLocalCopy').mockReturnValue(new CephConf('[global]\nfsid = a\n'));
  const own = storeOf({ 'storage.cfg': 'rbd: ceph-vm\n\tpool vms\n\nrbd: external\n\tmonhost 192.0.2.1\n' });
  const parts = { node: 'pve1', own, cluster: withCeph('b') };
  expect(cephJoinBlockers(parts).join()).toContain(': ceph-vm.');
  for (const change of [{ cluster: withCeph('a') }, { cluster: storeOf({}) }, { own: storeOf({}) }])
    expect(cephJoinBlockers({ ...parts, ...change })).toEqual([]);
});

test('drops the records of unfinished operations on a node that leaves', () => {
  const dropped = [...Object.values(cephDocuments), setupRecordPath, 'priv/ceph-restart/osd.json'];
  expect(
    [...dropped, purgedPath, 'priv/ceph/vms.keyring'].filter(
      (path) => identifyDocument(path).kind?.scope === 'ceph',
    ),
  ).toEqual(dropped);
});
