/**
 * Creates, replaces and destroys OSDs on one lab node with real daemons. The data has two copies on two OSDs, so
 * it has nowhere to go when one of them fails, as on three nodes with one disk each.
 *
 * @module-tag safety
 */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { cephFolderOf } from '@ryokan/admin/lab/lab-ceph.ts';
import type { OsdTreeEntry } from '@ryokan/api/methods/ceph/osd.ts';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { CephLab, labDisks } from '../support/ceph/ceph-lab.ts';
import { waitFor } from '../support/node/wait.ts';

const lab = new CephLab(1);
beforeAll(() => lab.start('monitors'), 400_000);
afterAll(() => lab.remove());

const timeout = 400_000;
const path = '/nodes/pve1/ceph/osd';
const [disk1 = '', disk2 = '', disk3 = ''] = labDisks;
const shell = async (script: string) => (await lab.run('pve1', ['sh', '-ec', script])).stdout.trim();
const eventually = <T>(what: string, check: () => Promise<T>) =>
  waitFor(check, { timeout: 180, every: 1000, what });

async function osds(): Promise<OsdTreeEntry[]> {
  const leaves = (entry: OsdTreeEntry): OsdTreeEntry[] =>
    entry.type === 'osd' ? [entry] : (entry.children ?? []).flatMap(leaves);
  const { root } = await lab.api.get<{ root: { children: OsdTreeEntry[] } }>(path);
  return root.children.flatMap(leaves).sort((a, b) => a.id - b.id);
}

const osdOfEachDisk = async () =>
  (await lab.api.get<{ osdid: number }[]>('/nodes/pve1/disks/list')).map(({ osdid }) => osdid);

const unusedDisks = async () =>
  (await lab.api.get<{ devpath: string }[]>('/nodes/pve1/disks/list', { type: 'unused' })).map(
    ({ devpath }) => devpath,
  );

const waitForDraining = (upid: string, id: number) =>
  eventually('the wait for the recovery', async () => {
    const log = await lab.api.get<{ t: string }[]>(`/nodes/pve1/tasks/${encodeURIComponent(upid)}/log`);
    return log.some(({ t }) => t.includes(`Waiting until Ceph no longer needs osd.${id}`));
  });

async function stop(id: number): Promise<void> {
  const upid = await lab.api.call<string>('POST', '/nodes/pve1/ceph/stop', {
    service: `osd.${id}`,
    override: 1,
  });
  expect((await lab.api.waitForTask(upid, 120)).exitstatus).toMatch(/^OK|^WARNINGS/);
  await eventually(`osd.${id} to be down`, async () =>
    (await osds()).some((osd) => osd.id === id && osd.status === 'down'),
  );
}

test(
  'refuses disks that are not its own and contradictory parameters',
  async () => {
    expect(await unusedDisks()).toEqual(labDisks);
    const create = (params: Record<string, string | number>) =>
      lab.api.call('POST', path, { dev: disk1, ...params });
    await expect(create({ dev: '/var/lib/ceph/lab-disks/disk9' })).rejects.toThrow('has no disk');
    await expect(create({ encrypted: 1 })).rejects.toThrow('without encryption');
    await expect(create({ db_dev: disk2, 'osds-per-device': 2 })).rejects.toThrow('cannot be combined');
    await expect(create({ 'crush-device-class': '--help' })).rejects.toThrow('does not match');
    await expect(lab.api.call('POST', `${path}/7/out`)).rejects.toThrow("no such OSD '7'");
  },
  timeout,
);

test(
  'removes the OSD and frees the disk when formatting fails',
  async () => {
    await shell(`truncate --size 4096 ${disk1}`);
    await expect(lab.api.run('POST', path, { dev: disk1 }, 180)).rejects.toThrow(
      'reverted temporary and unfinished changes',
    );
    await shell(`truncate --size 10G ${disk1}`);
    expect(await lab.cephJson('osd', 'ls')).toEqual([]);
    expect(await unusedDisks()).toEqual(labDisks);
  },
  timeout,
);

test(
  'creates OSDs and lists them under the node',
  async () => {
    const { log } = await lab.api.run('POST', path, { dev: disk1, 'crush-device-class': 'nvme' }, 180);
    expect(log.join('\n')).not.toMatch(/AQ[A-Za-z0-9+/]{36}==/);
    await lab.node().cli(['pveceph', 'osd', 'create', disk2]);
    await shell(`ceph osd pool create data 8 --size 2 --autoscale-mode off
for pool in $(ceph osd pool ls); do ceph osd pool set $pool size 2; done
ceph config set global osd_pool_default_size 2
echo precious | rados -p data put record -`);
    const listed = await eventually('the usage of both OSDs', async () => {
      const found = await osds();
      return found.length === 2 && found.every((osd) => osd.total_space && osd.osdtype) && found;
    });
    expect(listed).toMatchObject([
      { name: 'osd.0', host: 'pve1', status: 'up', in: 1, device_class: 'nvme', osdtype: 'bluestore' },
      { name: 'osd.1', host: 'pve1', status: 'up', in: 1, total_space: 10 * 2 ** 30 },
    ]);
    expect(await lab.api.get(`${path}/0/metadata`)).toMatchObject({
      osd: { id: 0, encrypted: 0, pid: expect.any(Number), osd_objectstore: 'bluestore' },
      devices: [{ device: 'block', size: 10 * 2 ** 30 }],
    });
    await lab.api.call('POST', `${path}/0/scrub`, { deep: 1 });
  },
  timeout,
);

test(
  'refuses to wipe or reuse the disk of an OSD',
  async () => {
    expect(await osdOfEachDisk()).toEqual([0, 1, -1]);
    await expect(lab.api.call('PUT', '/nodes/pve1/disks/wipedisk', { disk: disk1 })).rejects.toThrow(
      'Ceph osd.0',
    );
    await expect(lab.api.call('POST', path, { dev: disk1 })).rejects.toThrow('is in use');
    await expect(lab.api.call('POST', `${path}/0/replace`, { dev: disk2 })).rejects.toThrow('is in use');
  },
  timeout,
);

test(
  'refuses to destroy an OSD that is in or up, or whose data has not been recovered',
  async () => {
    const destroy = () => lab.api.call('DELETE', `${path}/0`);
    await expect(destroy()).rejects.toThrow('osd is in use (in == 1)');
    await lab.api.call('POST', `${path}/0/out`);
    await expect(destroy()).rejects.toThrow('osd is still running (up == 1)');
    await stop(0);
    await expect(destroy()).rejects.toThrow('it is not safe to destroy osd.0');
    await lab.api.call('POST', `${path}/0/in`);
  },
  timeout,
);

test(
  'keeps the old OSD until the data is recovered, and resumes a replacement after a crash',
  async () => {
    await shell('ceph osd set nobackfill; ceph osd set norecover');
    const replace = () => lab.api.call<string>('POST', `${path}/0/replace`, { dev: disk3 });
    const upid = await replace();
    await waitForDraining(upid, 0);
    await expect(replace()).rejects.toThrow('already being replaced');
    await shell(`kill -KILL ${Number.parseInt(upid.split(':')[2] ?? '', 16)}`);
    expect((await lab.api.waitForTask(upid)).exitstatus).not.toBe('OK');
    expect(await osds()).toMatchObject([
      { id: 0, in: 0, replacement: disk3 },
      { id: 1 },
      { id: 2, status: 'up', device_class: 'nvme' },
    ]);

    await expect(lab.api.call('POST', `${path}/0/replace`, { dev: disk2 })).rejects.toThrow(
      `already created osd.2 on ${disk3}`,
    );

    await shell('ceph osd unset nobackfill; ceph osd unset norecover');
    const { log } = await lab.api.run('POST', `${path}/0/replace`, { dev: disk3 }, 240);
    expect(log.join('\n')).toContain(`${disk1} (Lab disk, disk1) is unused and can be removed`);
    expect(await osdOfEachDisk()).toEqual([-1, 1, 2]);
    expect(await unusedDisks()).toEqual([disk1]);
    expect(await shell('ceph auth ls; ceph config dump; ceph osd tree')).not.toContain('osd.0');
  },
  timeout,
);

test(
  'cancels a replacement and restores the CRUSH weight when the old OSD is marked in',
  async () => {
    await shell('ceph osd set noup');
    const before = (await osds()).find(({ id }) => id === 2);
    const upid = await lab.api.call<string>('POST', `${path}/2/replace`, { dev: disk1 });
    await waitForDraining(upid, 2);
    await lab.api.call('POST', `${path}/2/in`);
    expect((await lab.api.waitForTask(upid, 120)).exitstatus).toContain('replacement was cancelled');
    const after = (await osds()).find(({ id }) => id === 2);
    expect(after).toMatchObject({ in: 1, crush_weight: expect.closeTo(before?.crush_weight ?? 1, 4) });
    expect(after).not.toHaveProperty('replacement');
    // The new OSD has never been up, so it holds no data.
    await shell('ceph osd out 0');
    await lab.api.waitForTask(await lab.api.call('DELETE', `${path}/0`, { override: 1 }), 120);
    await shell('ceph osd unset noup');
    await lab.waitUntilClean(2);
  },
  timeout,
);

test(
  'reads the data from the new OSD alone',
  async () => {
    await stop(1);
    expect(await shell('ceph osd pool set data min_size 1; rados -p data get record -')).toBe('precious');
  },
  timeout,
);

test(
  "removes the OSD of a dead node with root's override, and its disk only with another one",
  async () => {
    const folder = join(cephFolderOf(lab.folder, 'pve1'), 'lib/osd/ceph-1');
    await shell(`mv /var/lib/ceph/osd/ceph-1 /var/lib/ceph/tmp/away
ceph osd crush set osd.1 0.01 root=default host=dead
ceph osd out 1`);
    const destroyWithOverride = async () =>
      lab.api.waitForTask(await lab.api.call<string>('DELETE', `${path}/1`, { override: 1 }), 120);
    await expect(lab.api.call('DELETE', `${path}/1`)).rejects.toThrow('it is not safe to destroy osd.1');
    const removed = await destroyWithOverride();
    expect(removed.exitstatus).toBe('WARNINGS: 1');
    expect(await lab.ceph('osd', 'tree')).not.toMatch(/osd\.1|dead/);

    await shell('mv /var/lib/ceph/tmp/away /var/lib/ceph/osd/ceph-1');
    await expect(lab.api.call('DELETE', `${path}/1`)).rejects.toThrow('disks of a former osd.1');
    await lab.ceph('osd', 'new', crypto.randomUUID(), '1');
    await expect(destroyWithOverride()).rejects.toThrow('a former OSD with the same ID');
    await lab.ceph('osd', 'purge', '1', '--yes-i-really-mean-it');
    expect((await destroyWithOverride()).exitstatus).toBe('WARNINGS: 1');
    expect(existsSync(folder)).toBe(false);
    expect(await unusedDisks()).toEqual([disk1, disk2]);
  },
  timeout,
);

test(
  'stops and destroys the last OSD without an override once all pools are destroyed',
  async () => {
    await shell('ceph osd pool rm data data --yes-i-really-really-mean-it; ceph osd out 2');
    await lab.api.run('POST', '/nodes/pve1/ceph/stop', { service: 'osd.2' }, 120);
    await eventually('osd.2 to be down', async () => (await osds())[0]?.status === 'down');
    await lab.api.run('DELETE', `${path}/2`, { cleanup: 1 }, 120);
    expect(await lab.cephJson('osd', 'pool', 'ls')).toEqual([]);
    await lab.api.run('POST', '/nodes/pve1/ceph/purge', {}, 120);
  },
  timeout,
);
