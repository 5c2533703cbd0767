import { afterEach, expect, it, vi } from 'vitest';
import { MemoryStore } from '../../config-store/memory-store.ts';
import { update } from '../../config-store/store.ts';
import { testServices } from '../../node/testing/services.ts';
import { fakeCeph, managedNode } from '../testing/ceph-testbed.ts';
import * as version from '../version.ts';
import { CephConf } from './ceph-conf.ts';
import { cephDocuments, cephNetworks } from './documents.ts';
import { initCeph, setDaemonTimeouts, setNetworks } from './init.ts';
import * as localFiles from './local-files.ts';

afterEach(() => vi.restoreAllMocks());

it('keeps the separate cluster network of a running Ceph unless another one is given', () => {
  const network = '192.0.2.0/24';
  const conf = new CephConf(
    `[global]\nmon_host = 192.0.2.1\npublic_network = ${network}\ncluster_network = 198.51.100.0/24\n`,
  );
  setNetworks(conf, { network });
  expect(cephNetworks(conf, 'cluster')).toEqual(['198.51.100.0/24']);
  setNetworks(conf, { network, clusterNetwork: network });
  expect(cephNetworks(conf, 'cluster')).toEqual([network]);
});

it("lets daemons, but not clients, wait for quorum for longer than systemd's start limit interval", () => {
  const conf = new CephConf('[mds]\nclient_mount_timeout = 7200\n');
  setDaemonTimeouts(conf);
  const written = new CephConf(conf.toString());
  expect(
    ['osd', 'mgr', 'mds', 'global'].map((section) => written.get(section, 'client_mount_timeout')),
  ).toEqual(['3600', '3600', '7200', undefined]);
});

it('refuses networks of different IP versions, with which no OSD starts', () => {
  const conf = new CephConf();
  expect(() => setNetworks(conf, { network: '10.0.0.0/24', clusterNetwork: 'fd00::/64' })).toThrow();
  expect(conf.get('global', 'cluster_network')).toBeUndefined();
});

it.each(
  [
    { old: '198.51.100.0/24', address: '198.51.100.1:6803/7', isRefused: true },
    { old: 'fd00::/64', address: '[fd00::1]:6803/7', isRefused: true },
    { old: '203.0.113.0/24, 198.51.100.0/24', address: '203.0.113.1:6803/7', isRefused: false },
    { old: '192.0.2.0/24', address: '192.0.2.1:6803/7', isRefused: false },
    { old: '198.51.100.0/24', address: ':/0', isRefused: false },
  ].flatMap((row) => ['cluster', 'public'].map((kind) => ({ ...row, kind }))),
)(
  'refuses to replace the $kind network $old with an OSD at $address: $isRefused',
  async ({ kind, old, address, isRefused }) => {
    fakeCeph(`echo '{"osds":[{"${kind}_addr":"${address}"}]}'`);
    const store = new MemoryStore();
    const text = `[global]\nfsid = one\nmon_host = 192.0.2.1\n${kind}_network = ${old}\n`;
    await update(store, cephDocuments.conf, () => text);
    await update(store, cephDocuments.adminKeyring, () => 'key');
    vi.spyOn(localFiles, 'assertNoForeignFiles').mockReturnValue();
    vi.spyOn(localFiles, 'syncLocalFiles').mockResolvedValue();
    vi.spyOn(version, 'assertCephInstalled').mockReturnValue();
    const options = { network: '192.0.2.0/24', clusterNetwork: '203.0.113.0/24' };
    const init = initCeph(testServices({ ...(await managedNode()), store }), options, 'root@pam');
    await (isRefused ? expect(init).rejects.toThrow(`OSDs still use ${old}`) : init);
    expect(store.get(cephDocuments.conf)?.text === text).toBe(isRefused);
  },
);
