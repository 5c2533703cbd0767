/** Initialization, configuration files, monitors, managers and metadata servers, with real daemons on three nodes. */
import { existsSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { cephFolderOf } from '@ryokan/admin/lab/lab-ceph.ts';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { openConfigStore } from '../../packages/server/src/config-store/config-store.ts';
import { update } from '../../packages/server/src/config-store/store.ts';
import { dataPaths } from '../../packages/server/src/host/paths.ts';
import { CephLab, labNetwork } from '../support/ceph/ceph-lab.ts';
import { waitFor } from '../support/node/wait.ts';

interface Row {
  readonly name: string;
  readonly state: string;
}

const lab = new CephLab(3);
beforeAll(() => lab.start('nothing'), 300_000);
afterAll(() => lab.remove());

const fileOf = (node: string, path: string) => join(cephFolderOf(lab.folder, node), path);
const localConf = (node: string) => readFileSync(fileOf(node, 'etc/ceph.conf'), 'utf8');

/** GET requests give Ceph 4 s, which an election or a busy machine can exceed. */
async function retryTimeouts<T>(request: () => Promise<T>, attempts = 10): Promise<T> {
  try {
    return await request();
  } catch (error) {
    if (attempts === 1 || !String(error).includes('got timeout')) throw error;
    return retryTimeouts(request, attempts - 1);
  }
}

const post = (node: string, path: string, params = {}) =>
  lab.apiOf(node).call('POST', `/nodes/${node}/ceph/${path}`, params);
const task = (verb: 'POST' | 'DELETE', node: string, path: string, params = {}) =>
  lab.apiOf(node).run(verb, `/nodes/${node}/ceph/${path}`, params, 200);
const get = <T>(path: string, params = {}) =>
  retryTimeouts(() => lab.api.get<T>(`/nodes/pve1/ceph/${path}`, params));
const list = (type: string) => get<Row[]>(type);
const poll = { timeout: 60_000, interval: 1000 };
const states = async (type: string) =>
  Object.fromEntries((await list(type)).map((row) => [row.name, row.state]));
const rawConf = (node = 'pve1') => lab.apiOf(node).get<string>(`/nodes/${node}/ceph/cfg/raw`);
const fsidIn = (text: string) => /fsid = (\S+)/.exec(text)?.[1];
const eventually = (what: string, check: () => boolean | Promise<boolean>) =>
  waitFor(check, { timeout: 120, every: 1000, what });

const foreign = '[global]\nfsid = 11111111-1111-1111-1111-111111111111\n';

test('refuses requests before init, and init on a node with a foreign ceph.conf', async () => {
  await expect(list('mon')).rejects.toThrow('pveceph configuration not initialized');
  writeFileSync(fileOf('pve3', 'etc/ceph.conf'), foreign);
  await expect(post('pve3', 'init')).rejects.toThrow('not managed here');
});

test('copies the configuration to the nodes, except over a foreign file', async () => {
  await lab.node().cli(['pveceph', 'init', '--network', labNetwork]);
  await eventually('the copy on pve2', () => existsSync(fileOf('pve2', 'etc/ceph.client.admin.keyring')));
  expect(localConf('pve2')).toContain(await rawConf());
  expect(statSync(fileOf('pve2', 'etc/ceph.client.admin.keyring')).mode & 0o777).toBe(0o600);
  await expect(post('pve3', 'mon/pve3')).rejects.toThrow('not managed here');
  expect(localConf('pve3')).toBe(foreign);
  rmSync(fileOf('pve3', 'etc/ceph.conf'));
}, 200_000);

test('keeps the fsid and the defaults when init runs again', async () => {
  const before = await rawConf();
  await post('pve2', 'init', { network: labNetwork, size: 5 });
  expect(await rawConf('pve2')).toBe(before);
});

test('writes the copy once the foreign file is gone', async () => {
  await eventually('the copy on pve3', () => existsSync(fileOf('pve3', 'etc/ceph.conf')));
  expect(fsidIn(localConf('pve3'))).toBe(fsidIn(await rawConf()));
});

test('creates one cluster with one manager when all nodes create a monitor at once', async () => {
  await Promise.all([
    lab.node().cli(['pveceph', 'mon', 'create']),
    task('POST', 'pve2', 'mon/pve2'),
    task('POST', 'pve3', 'mon/pve3'),
  ]);
  await eventually('a quorum of three', async () =>
    (await list('mon')).every(({ state }) => state === 'running'),
  );
  await expect
    .poll(() => list('mon'), poll)
    .toMatchObject(['pve1', 'pve2', 'pve3'].map((name) => ({ name, host: name, quorum: 1, service: 1 })));
  await expect.poll(async () => Object.values(await states('mgr')), poll).toEqual(['active']);
}, 400_000);

test('refuses a used ID or address, and a network without the monitors', async () => {
  await expect(post('pve1', 'mon/pve1')).rejects.toThrow('mon.pve1 already exists');
  await expect(post('pve1', 'mon/pve2')).rejects.toThrow('mon.pve2 already exists');
  await expect(post('pve1', 'mon/second')).rejects.toThrow('already in use');
  await expect(post('pve1', 'mds/1st')).rejects.toThrow('cannot start with a digit');
  await expect(post('pve1', 'init', { network: '10.98.0.0/24' })).rejects.toThrow('are not in 10.98.0.0/24');
  await expect(task('DELETE', 'pve1', 'mon/pve2')).rejects.toThrow('running on another node (pve2)');
  await expect(task('DELETE', 'pve1', 'mgr/none')).rejects.toThrow('does not exist');
});

test('reads the configuration database without its secrets', async () => {
  await lab.ceph('config', 'set', 'client', 'rgw_keystone_admin_password', 'swordfish');
  const database = async () => JSON.stringify(await get('cfg/db'));
  await eventually('the new option', async () => (await database()).includes('rgw_keystone_admin_password'));
  expect(await database()).not.toContain('swordfish');
  const keys = 'global:osd-pool-default-size;mon:auth_allow_insecure_global_id_reclaim';
  expect(await get('cfg/value', { 'config-keys': keys })).toEqual({
    global: { 'osd-pool-default-size': '3' },
    mon: { 'auth-allow-insecure-global-id-reclaim': 'false' },
  });
});

test('creates a metadata server, completes an interrupted creation and destroys it', async () => {
  await task('POST', 'pve1', 'mds/one');
  rmSync(fileOf('pve1', 'lib/ryokan-enabled/mds.one'));
  await task('POST', 'pve1', 'mds/one');
  await expect
    .poll(() => list('mds'), poll)
    .toMatchObject([{ name: 'one', state: 'up:standby', host: 'pve1', service: 1 }]);
  await task('DELETE', 'pve1', 'mds/one');
  await expect.poll(() => list('mds'), poll).toEqual([]);
  expect(readdirSync(fileOf('pve1', 'lib/mds'))).toEqual([]);
}, 300_000);

test('removes the monitor of a dead node through another node, but not one that the quorum needs', async () => {
  await lab.node('pve3').cutPower();
  await eventually('the loss of mon.pve3', async () => (await states('mon')).pve3 === 'stopped');
  await expect(task('DELETE', 'pve1', 'mon/pve1')).rejects.toThrow('only 1 of 2 monitors');
  await task('DELETE', 'pve1', 'mon/pve3');
  await expect.poll(() => states('mon'), poll).toEqual({ pve1: 'running', pve2: 'running' });
  expect(localConf('pve1')).not.toContain('mon.pve3');
  expect(/mon_host = (.*)/.exec(localConf('pve1'))?.[1]?.split(' ')).toHaveLength(2);
}, 300_000);

test('sets the folder of a removed monitor aside when its node is back', async () => {
  await lab.node('pve3').start();
  await eventually('the current copy on pve3', () => !localConf('pve3').includes('mon.pve3'));
  await expect(post('pve3', 'mon/pve3')).rejects.toThrow("'pveceph mon destroy pve3'");
  await task('DELETE', 'pve3', 'mon/pve3');
  expect(readdirSync(fileOf('pve3', 'lib/mon'))).toEqual([expect.stringMatching(/^removed-pve3-/)]);
}, 300_000);

test('responds without quorum, and starts no second cluster', async () => {
  await lab.node('pve2').cutPower();
  await eventually('the loss of quorum', async () => (await states('mon')).pve1 === 'unknown');
  await expect.poll(() => states('mon'), poll).toEqual({ pve1: 'unknown', pve2: 'unknown' });
  await expect(lab.apiOf('pve3').call('POST', '/nodes/pve3/ceph/mon/pve3')).rejects.toThrow('got timeout');
}, 300_000);

test('starts the enabled daemons with their node, and never removes the last monitor', async () => {
  await lab.node('pve2').start();
  await eventually('the quorum', async () => (await states('mon')).pve2 === 'running');
  await task('DELETE', 'pve2', 'mon/pve2');
  expect(readdirSync(fileOf('pve2', 'lib/mon'))).toEqual([]);
  const removal = task('DELETE', 'pve1', 'mon/pve1', { override: 1 });
  await expect(removal).rejects.toThrow("can't remove last monitor");
}, 300_000);

test('destroys the manager', async () => {
  const [{ name } = { name: '' }] = await list('mgr');
  await task('DELETE', name, `mgr/${name}`);
  await expect.poll(() => list('mgr'), poll).toEqual([]);
  expect(await lab.ceph('auth', 'ls')).not.toContain('mgr.pve');
}, 300_000);

test('drops the documents on a node that leaves, and recovers them from its copies with init', async () => {
  const fsid = fsidIn(await rawConf());
  const node = lab.node('pve3');
  await node.cli(['pvecm', 'leave']);
  const read = () => node.cli(['pvesh', 'get', '/nodes/pve3/ceph/cfg/raw']);
  await expect(read()).rejects.toThrow('not initialized');
  await expect(node.cli(['pveceph', 'init'])).rejects.toThrow('has no daemons on this node');
  // The safety checks still see daemons that the configuration does not know.
  await lab.run('pve3', ['mkdir', '-p', '/var/lib/ceph/mds/ceph-left']);
  expect(await node.cli(['pvesh', 'get', '/nodes/pve3/ceph/daemons'])).toContain('left');
  await node.cli(['pveceph', 'init']);
  await lab.run('pve3', ['rmdir', '/var/lib/ceph/mds/ceph-left']);
  expect(fsidIn(await read())).toBe(fsid);
}, 300_000);

test('keeps the copies when ceph.conf loses its monitors, and recovers them with init', async () => {
  const node = lab.node('pve3');
  const before = localConf('pve3');
  const store = openConfigStore(dataPaths(node.data).configDb, { follows: false });
  await update(store, 'ceph.conf', (text = '') => text.replace(/\tmon_host.*\n/, '')).finally(() =>
    store.close(),
  );
  await expect(node.cli(['pveceph', 'mon', 'create'])).rejects.toThrow("Run 'pveceph init'");
  expect(localConf('pve3')).toBe(before);
  await node.cli(['pveceph', 'init']);
  expect(await node.cli(['pvesh', 'get', '/nodes/pve3/ceph/cfg/raw'])).toContain('mon_host');
});
