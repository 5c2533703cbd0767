/**
 * Tests the guided setup of Ceph and its purge with real daemons on one lab node.
 *
 * @module-tag safety
 */
import type { ResultOf } from '@ryokan/api/method.ts';
import type { cephSetupPlan, cephSetupState } from '@ryokan/api/methods/ceph/setup.ts';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { CephLab, labDisks, labNetwork } from '../support/ceph/ceph-lab.ts';
import { waitFor } from '../support/node/wait.ts';

const lab = new CephLab(1);
const path = '/cluster/ceph/setup';
const purge = '/nodes/pve1/ceph/purge';
const state = () => lab.api.get<ResultOf<typeof cephSetupState>>(path);
const filesIn = async (...folders: string[]) =>
  (await lab.run('pve1', ['find', ...folders, '-mindepth', '1'])).stdout;

beforeAll(() => lab.start('nothing'));
afterAll(() => lab.remove());

test('offers the network and the empty disks, and forecasts the capacity', async () => {
  const { configured, networks, nodes } = await state();
  expect([configured, networks.map(({ network }) => network)]).toEqual([0, [labNetwork]]);
  expect(nodes[0]?.inventory?.disks.map(({ devpath }) => devpath)).toEqual(labDisks);
  const plan = await lab.api.get<ResultOf<typeof cephSetupPlan>>(`${path}/plan`, { disks: 'all' });
  expect(plan).toMatchObject({
    ready: 1,
    network: labNetwork,
    'failure-domain': 'osd',
    usable: 8.5 * 2 ** 30,
  });
});

test('changes nothing if the choices are incomplete or a check blocks them', async () => {
  await expect(lab.api.call('POST', path)).rejects.toThrow('name the disks');
  await expect(lab.api.call('POST', path, { resume: true })).rejects.toThrow('no unfinished setup');
  await expect(lab.api.run('POST', path, { disks: `pve1:${labDisks[0]}` })).rejects.toThrow('three copies');
  await expect(lab.api.call('POST', '/nodes/pve1/ceph/install')).rejects.toThrow('does not manage packages');
  expect((await state()).run).toBeUndefined();
  expect(await filesIn('/etc/ceph')).toBe('');
});

test('resumes a setup whose worker was killed, and ends with a storage that keeps three copies', async () => {
  const upid = await lab.api.call<string>('POST', path, { disks: 'all' });
  const hasReachedOsds = async () => {
    const { run } = await state();
    if (run?.state === 'failed') throw new Error(run.error);
    return run?.step === 'osds';
  };
  await waitFor(hasReachedOsds, {
    timeout: 120,
    every: 500,
    what: 'the OSD step',
  });
  await expect(lab.api.call('POST', path, { resume: true })).rejects.toThrow('is running');
  await expect(lab.api.call('DELETE', path)).rejects.toThrow('is running');
  const osdTasks = (source: string) =>
    lab.api.get<unknown[]>('/nodes/pve1/tasks', { source, typefilter: 'cephcreateosd' });
  await waitFor(async () => (await osdTasks('all')).length > 0, {
    timeout: 120,
    every: 200,
    what: 'the first OSD',
  });
  const { pid } = await lab.api.get<{ pid: number }>(`/nodes/pve1/tasks/${encodeURIComponent(upid)}/status`);
  await lab.run('pve1', ['sh', '-c', 'kill -KILL "$1"', 'sh', String(pid)]);
  await lab.api.waitForTask(upid);
  expect((await state()).run).toMatchObject({
    state: 'failed',
    step: 'osds',
    error: 'The setup was interrupted',
  });
  await expect(lab.api.call('POST', path, { disks: 'all', network: '10.98.0.0/24' })).rejects.toThrow(
    'already runs in',
  );

  // The second attempt must not mistake the user's pool for one that the first has created.
  await lab.ceph('osd', 'pool', 'create', 'ceph-vm', '1');
  for (const _ of [1, 2])
    await expect(lab.api.run('POST', path, { resume: true }, 240)).rejects.toThrow('exists');
  await lab.ceph('osd', 'pool', 'rm', 'ceph-vm', 'ceph-vm', '--yes-i-really-really-mean-it');

  await lab.api.run('POST', path, { resume: true }, 240);
  expect(await state()).toEqual({ configured: 1, networks: [], nodes: [] });
  expect(await lab.cephJson('osd', 'ls')).toEqual([0, 1, 2]);
  expect(await lab.cephJson('osd', 'pool', 'get', 'ceph-vm', 'all')).toMatchObject({ size: 3, min_size: 2 });
  expect(await lab.node().cli(['pvesm', 'alloc', 'ceph-vm', '100', 'vm-100-disk-0', '4M'])).toContain(
    'ceph-vm:vm-100-disk-0',
  );
  await expect(lab.api.call('POST', path, { disks: 'all' })).rejects.toThrow('already set up');
});

test('refuses to purge a cluster that has data or does not respond', async () => {
  const refusal = await waitFor(
    async () => {
      const text = await lab.api.call<string>('POST', purge).catch(String);
      return !text.includes('did not respond') && text;
    },
    { timeout: 60, what: 'a response from Ceph' },
  );
  expect(refusal).toMatch(/pools ceph-vm first.*osd\.0.*storages ceph-vm/);
  await lab.api.call('DELETE', '/storage/ceph-vm');
  const stop = { service: 'mon.pve1', override: true };
  await lab.api.waitForTask(await lab.api.call('POST', '/nodes/pve1/ceph/stop', stop));
  await expect(lab.api.call('POST', purge)).rejects.toThrow('may still hold data');
});

test('purges with an override, leaves the disks untouched, and allows a new start', async () => {
  const end = await lab.api.waitForTask(await lab.api.call('POST', purge, { override: true }), 180);
  expect(end.exitstatus).toBe('WARNINGS: 1');
  expect(await filesIn('/etc/ceph', ...['mon', 'mgr', 'osd'].map((type) => `/var/lib/ceph/${type}`))).toBe(
    '',
  );
  const { configured, nodes } = await state();
  expect([configured, nodes[0]?.inventory?.disks]).toEqual([0, []]);

  await lab.api.call('POST', '/nodes/pve1/ceph/init', { network: labNetwork });
  // The node knows of a monitor that ceph.conf lacks, as after the restore of a configuration from this moment.
  await lab.run('pve1', ['mkdir', '/var/lib/ceph/mon/ceph-lost']);
  await expect(lab.api.call('POST', purge)).rejects.toThrow("node 'pve1' has a monitor");
  await lab.run('pve1', ['rmdir', '/var/lib/ceph/mon/ceph-lost']);
  await lab.run('pve1', ['sed', '-i', '/^\\[global]/a mon_host = 127.0.0.1', '/etc/ceph/ceph.conf']);
  await expect(lab.api.call('POST', purge)).rejects.toThrow('it may still hold data');
  await lab.run('pve1', ['sed', '-i', '/^mon_host/d', '/etc/ceph/ceph.conf']);

  await lab.api.run('POST', '/nodes/pve1/ceph/mon/pve1');
  await lab.api.run('POST', purge, { logs: true });
  expect(await filesIn('/etc/ceph', '/var/lib/ceph/mon', '/var/log/ceph')).toBe('');
  await lab.api.run('POST', purge);
});

test('does not bring back a purged cluster from a node that has missed the purge', async () => {
  const init = () => lab.api.call('POST', '/nodes/pve1/ceph/init', { network: labNetwork });
  const shell = (script: string) => lab.run('pve1', ['sh', '-ec', script]);
  await init();
  await lab.api.run('POST', '/nodes/pve1/ceph/mon/pve1');
  await shell('cp -a /etc/ceph /var/lib/ceph/saved');
  await lab.api.run('POST', purge);
  await shell('cp -a /var/lib/ceph/saved/. /etc/ceph; mkdir /var/lib/ceph/mon/ceph-pve1');
  await expect(init()).rejects.toThrow("was purged. Run 'pveceph purge'");
  await lab.api.run('POST', purge);
  expect(await filesIn('/etc/ceph', '/var/lib/ceph/mon')).toBe('');
});
