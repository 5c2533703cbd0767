/** Guests and OSDs that start while Ceph is not ready for them, with real daemons on one lab node. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { CephLab, labDisks } from '../support/ceph/ceph-lab.ts';

const lab = new CephLab(1);
const node = '/nodes/pve1';
const timeout = 300_000;
const ceph = async (path: string, params = {}) =>
  (await lab.api.waitForTask(await lab.api.call('POST', `${node}/ceph/${path}`, params), 180)).exitstatus;

beforeAll(async () => {
  await lab.start('monitors');
  // The third disk stays free for a replacement.
  for (const dev of labDisks.slice(0, 2)) expect(await ceph('osd', { dev })).toBe('OK');
  await ceph('pool', { name: 'vms', pg_num: 2, size: 2, add_storages: 1 });
}, 600_000);
afterAll(() => lab.remove(), 120_000);

test('starts a guest at boot when the OSDs come up later than the monitor', { timeout }, async () => {
  await lab.api.run('POST', `${node}/qemu`, { vmid: 100, memory: 32, onboot: 1, scsi0: 'vms:1' }, 120);
  await ceph('stop', { service: 'osd', override: 1 });
  expect(await lab.api.get(`${node}/storage/vms/status`)).toMatchObject({ active: 1 });
  const upid = await lab.api.call<string>('POST', `${node}/startall`);
  const log = async () => JSON.stringify(await lab.api.get(`${node}/tasks/${encodeURIComponent(upid)}/log`));
  await expect.poll(log, { timeout: 60_000, interval: 1000 }).toContain('waiting until Ceph serves');
  expect(await ceph('start')).toBe('OK');
  expect((await lab.api.waitForTask(upid, 120)).log.join('\n')).toContain('started VM 100');
  await lab.api.run('POST', `${node}/qemu/100/status/stop`);
});

test('keeps the old OSD of a replacement until the new one is up', { timeout }, async () => {
  // With one copy, osd.0 can take all data.
  await lab.ceph('config', 'set', 'mon', 'mon_allow_pool_size_one', 'true');
  for (const pool of await lab.cephJson<string[]>('osd', 'pool', 'ls'))
    await lab.ceph('osd', 'pool', 'set', pool, 'size', '1', '--yes-i-really-mean-it');
  await lab.ceph('osd', 'set', 'noup');
  const replace = () => ceph('osd/1/replace', { dev: labDisks[2] });
  // No data may be mapped to the new OSD while it is down.
  await lab.ceph('config', 'set', 'osd', 'osd_crush_initial_weight', '0');
  expect(await replace()).toContain('osd.1 was not destroyed');
  await lab.ceph('osd', 'unset', 'noup');
  expect(await ceph('start', { service: 'osd.2' })).toBe('OK');
  expect(await replace()).toBe('OK');
  expect(await lab.cephJson('osd', 'ls')).toEqual([0, 2]);
});

test('fails the start of an OSD whose disk is missing', { timeout }, async () => {
  await ceph('stop', { service: 'osd.0', override: 1 });
  await lab.run('pve1', ['rm', labDisks[0] ?? '']);
  expect(await ceph('start', { service: 'osd.0' })).toContain('osd.0 exited after its start');
});
