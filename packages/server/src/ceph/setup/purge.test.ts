/** @module-tag safety */
import { mkdirSync, mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { partial } from '@ryokan/api/testing/partial.ts';
import { afterEach, expect, it, onTestFinished, vi } from 'vitest';
import { update } from '../../config-store/store.ts';
import { testServices, testTask } from '../../node/testing/services.ts';
import { CephConf } from '../config/ceph-conf.ts';
import { cephDocuments, purgedPath } from '../config/documents.ts';
import * as localFiles from '../config/local-files.ts';
import * as daemons from '../daemons/daemon.ts';
import * as units from '../daemons/units.ts';
import { fakeCeph, managedNode } from '../testing/ceph-testbed.ts';
import type { NodeClient } from './node-client.ts';
import { checkPurge, findUnlistedMonitors, purgeCeph } from './purge.ts';

afterEach(() => vi.restoreAllMocks());

const responses: Record<string, object[] | Error> = {
  empty: [],
  interrupted: [{ name: 'interrupted', host: 'interrupted', direxists: 0 }],
  plain: new Error('binary not installed: /usr/bin/ceph-mon'),
  monitor: [{ name: 'first', host: 'monitor', direxists: 1 }],
  offline: new Error('no route to host'),
};
const client = partial<NodeClient>({
  async getOnce(node: string) {
    if (responses[node] instanceof Error) throw responses[node];
    return responses[node];
  },
});

it('finds a monitor on another node that ceph.conf does not name', async () => {
  expect(
    (await findUnlistedMonitors(['empty', 'interrupted', 'plain', 'monitor'], client)).map(String),
  ).toEqual([expect.stringContaining("node 'monitor' has a monitor")]);
});

it('does not take an offline node for one without a monitor', async () => {
  await expect(findUnlistedMonitors(['empty', 'offline'], client)).rejects.toThrow('no route');
});

it('fails if the node has daemons of a cluster that is missing from the configuration', async () => {
  const services = await managedNode();
  await update(services.store, cephDocuments.conf, () => null);
  vi.spyOn(localFiles, 'readLocalCopy').mockReturnValue(new CephConf('[global]\nfsid = one\n'));
  vi.spyOn(units, 'localDaemons').mockReturnValue([{ type: 'mon', id: 'a' }]);
  const task = { log: () => {} };
  await expect(purgeCeph(testServices(services), client, {}, testTask(task))).rejects.toThrow(
    "Run 'pveceph init'",
  );
});

it('checks for data in a purged cluster that a join or a restore has brought back', async () => {
  fakeCeph(`echo '{"pools":[{"pool_name":"vms"}],"osds":[],"standbys":[]}'`);
  const services = { ...(await managedNode()), membership: { catchUp: async () => {} } };
  await update(services.store, purgedPath, () => 'one\n');
  const conf = new CephConf('[global]\nfsid = one\nmon_host = 192.0.2.1\n');
  vi.spyOn(localFiles, 'readLocalCopy').mockReturnValue(conf);
  vi.spyOn(localFiles, 'requireCeph').mockReturnValue(conf);
  await expect(checkPurge(testServices(services), client, {})).rejects.toThrow('destroy the pools vms');
});

it.each([
  ['deletes the database of a monitor of the purged cluster', '[mon.a]\nhost = a', []],
  ['keeps the database of a monitor that ceph.conf does not name', '[mon.b]\nhost = b', ['removed']],
  ["keeps a database that only shares its ID with another node's monitor", '[mon.a]\nhost = b', ['removed']],
])('%s', async (_title, section, remaining) => {
  const folder = mkdtempSync(join(tmpdir(), 'ryokan-mon-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  mkdirSync(join(folder, 'ceph-a/store.db'), { recursive: true });
  const services = await managedNode();
  await update(services.store, purgedPath, () => 'one\n');
  await update(services.store, cephDocuments.conf, () => null);
  vi.spyOn(localFiles, 'readLocalCopy').mockReturnValue(new CephConf(`[global]\nfsid = one\n${section}\n`));
  vi.spyOn(daemons, 'daemonFolder').mockImplementation(({ id }) => join(folder, `ceph-${id}`));
  vi.spyOn(units, 'localDaemons').mockReturnValue(['last', 'a'].map((id) => ({ type: 'mon', id })));
  vi.spyOn(units, 'disableDaemon').mockResolvedValue();
  // The second daemon ends the purge before it reaches the files of this machine.
  vi.spyOn(units, 'stopDaemon').mockResolvedValueOnce().mockRejectedValue(new Error('end of the test'));
  const task = { log: () => {} };
  await expect(purgeCeph(testServices(services), client, {}, testTask(task))).rejects.toThrow(
    'end of the test',
  );
  expect(readdirSync(folder).map((name) => name.split('-')[0])).toEqual(remaining);
});
