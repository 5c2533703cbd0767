/** The disks and pools that these tests name do not exist, so that a missing guard cannot destroy anything. */
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { Testbed } from './testing/storage-testbed.ts';

let bed: Testbed;
beforeEach(async () => {
  bed = await Testbed.make();
});
afterEach(() => bed.cleanup());

const [device, name] = ['/dev/ryokanabsent', 'ryokan-absent'];

test.each([
  ['PUT', 'wipedisk', { disk: device }],
  ['POST', 'replace', { member: `zfs/${name}/1`, disk: device }],
  ['POST', 'initgpt', { disk: device }],
  ['POST', 'directory', { device, name }],
  ['POST', 'lvm', { device, name }],
  ['POST', 'lvmthin', { device, name }],
  ['POST', 'zfs', { devices: device, name, raidlevel: 'single' }],
  ['DELETE', `directory/${name}`, {}],
  ['DELETE', `lvm/${name}`, {}],
  ['DELETE', `lvmthin/${name}`, { 'volume-group': name }],
  ['DELETE', `zfs/${name}`, {}],
])('a lab node refuses %s disks/%s', async (verb, path, params) => {
  Object.assign(bed.services.settings, { watchdog: '/var/lib/ryokan-lab/pve1.watchdog' });
  const { reason } = await bed.call(verb, `/nodes/pve1/disks/${path}`, params);
  await Promise.all(bed.tasks.map(({ ended }) => ended));
  expect(reason).toContain('belongs to a test lab');
  expect(bed.tasks).toEqual([]);
});

test('another node with its own data folder checks the disk itself', async () => {
  const { reason } = await bed.call('PUT', '/nodes/pve1/disks/wipedisk', { disk: device });
  expect(reason).toContain(device);
});

test.each([
  ['zfs', []],
  ['lvmthin', []],
  ['lvm', { leaf: 0, children: [] }],
])('disks/%s lists nothing on a node without the tools', async (path, data) => {
  vi.stubEnv('PATH', `/${name}`);
  onTestFinished(() => void vi.unstubAllEnvs());
  expect(await bed.call('GET', `/nodes/pve1/disks/${path}`)).toMatchObject({ status: 200, data });
});
