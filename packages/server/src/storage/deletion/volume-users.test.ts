/** @module-tag safety */
import { mkdirSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { partial } from '@ryokan/api/testing/partial.ts';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { Testbed } from '../../api/handlers/storage/testing/storage-testbed.ts';
import { withUndo } from '../../api/inline-change.ts';
import { planReassign } from '../../guests/core/copy/reassign.ts';
import { planTemplateConversion } from '../../guests/core/copy/template.ts';
import { registerGuest } from '../../guests/core/guest-store.ts';
import { volumeExists } from '../../guests/core/owned-volumes.ts';
import { qemuDriver } from '../../guests/qemu/driver.ts';
import { assertOwnState } from '../../guests/qemu/saved-state/wake.ts';
import { updateVm } from '../../guests/qemu/update.ts';
import { testServices } from '../../node/testing/services.ts';
import { assertVolumeUnused } from '../core/volume-requests.ts';
import { createOrphanFilter } from './orphans.ts';
import { findVolumeUsers, indexVolumeUsers } from './volume-users.ts';

const volid = 'local:100/vm-100-disk-0.raw';
let bed: Testbed;

beforeEach(async () => {
  bed = await Testbed.make();
  const { store, storage, paths } = bed.services;
  const text = [
    store.get('storage.cfg')?.text,
    `dir: alias\n\tpath ${paths.storage}\n\tcontent images\n`,
    'dir: vz\n\tpath /var/lib/vz/\n\tcontent images\n',
    'lvm: lvm\n\tvgname my-vg\n',
    'zfspool: zfs\n\tpool tank/data\n',
    'btrfs: btrfs\n\tpath /mnt/btrfs\n',
  ].join('\n');
  await store.commit([], [{ path: 'storage.cfg', text }]);
  await storage.allocate('local', { vmid: 100, format: 'raw', size: 1024 ** 2 });
});
afterEach(() => bed.cleanup());

const place = (vmid: number, text: string, node = 'pve1') =>
  registerGuest(bed.services.store, 'qemu', node, vmid, `${text}\n`, 'test');
const volume = () => bed.services.storage.info(volid);

test.each([
  ['lvm:vm-100-disk-0', '/dev/my-vg/vm-100-disk-0', 1],
  ['lvm:vm-100-disk-0', '/dev/mapper/my--vg-vm--100--disk--0', 1],
  ['lvm:vm-100-disk-0', '/dev/other/vm-100-disk-0', 0],
  ['lvm:vm-100-disk-1', '/dev/my-vg/vm-100-disk-10', 0],
  ['zfs:vm-100-disk-0', '/dev/zvol/tank/data/vm-100-disk-0-part1', 1],
  ['zfs:subvol-100-disk-0', '/tank/data/subvol-100-disk-0/srv,mp=/srv', 1],
  ['btrfs:100/vm-100-disk-0.raw', '/mnt/btrfs/images/100/vm-100-disk-0/disk.raw', 1],
  [volid, '/elsewhere/images/100/vm-100-disk-0.raw', 0],
  [volid, 'alias:100/vm-100-disk-0.raw', 1],
  ['local:100/data.raw', 'local:101/data.raw', 0],
])('counts the users of %s in the value %s as %i', async (id, value, count) => {
  await place(200, `#${id}\nscsi0: ${value}`);
  expect(findVolumeUsers(bed.services, id)).toHaveLength(count);
});

test.each([
  [volid, '/var/lib/vz/images/100/vm-100-disk-0.raw'],
  [volid, 'vz:100/vm-100-disk-0.raw'],
  ['vz:100/vm-100-disk-0.raw', volid],
])('finds the user of %s in the value %s only if /var/lib/vz links to the storage', async (id, value) => {
  await place(200, `scsi0: ${value}`);
  const root = join(bed.services.paths.root, 'host');
  const users = () => indexVolumeUsers(bed.services, id.split(':')[0] ?? '', root)(id);
  mkdirSync(join(root, 'var/lib'), { recursive: true });
  expect(users()).toHaveLength(0);
  symlinkSync(bed.services.paths.storage, join(root, 'var/lib/vz'));
  expect(users()).toHaveLength(1);
});

test('neither lists as an orphan, frees nor renames a volume that a guest uses by its path', async () => {
  await place(200, `scsi0: ${await bed.services.storage.path(volid)}`);
  const info = await volume();
  expect(createOrphanFilter(bed.services, 'local')(info)).toBe(false);
  expect(() => assertVolumeUnused(bed.services, info)).toThrow('guest 200');
  await place(100, `scsi0: ${volid}`);
  await place(300, 'cores: 1');
  const reassign = planReassign(bed.services, qemuDriver, { vmid: 100, disk: 'scsi0', targetVmid: 300 });
  await expect(reassign).rejects.toThrow('guest 200');
  await expect(planTemplateConversion(bed.services, qemuDriver, 100)).rejects.toThrow('guest 200');
});

test('frees a local volume whose name a guest on another node uses, unless that guest is migrating', async () => {
  const info = await volume();
  await place(100, `scsi0: ${volid}`, 'pve2');
  expect(() => assertVolumeUnused(bed.services, info)).not.toThrow();
  await place(200, `lock: migrate\nscsi0: ${volid}`, 'pve2');
  expect(() => assertVolumeUnused(bed.services, info)).toThrow('guest 200');
});

test.each([
  ['is attached under another storage', `scsi0: alias:100/vm-100-disk-0.raw\nunused0: ${volid}`, 'guest 100'],
  ['is part of a snapshot', `unused0: ${volid}\n\n[one]\nscsi0: ${volid}`, 'guest 100'],
  ['is on an undefined storage', 'unused0: gone:100/vm-100-disk-0.raw', "storage 'gone' does not exist"],
])('keeps a deleted disk that %s, with a warning in the response', async (_case, text, warning) => {
  await place(100, text);
  const change = { set: {}, delete: ['unused0'], revert: [], force: true };
  const reply = await withUndo(testServices(bed.services), partial({ user: 'test' }), async (context) => {
    await updateVm(bed.services, 100, { change, author: 'test' }, context);
  });
  expect(reply?.extra.warnings).toEqual([expect.stringContaining(warning)]);
  expect(await volumeExists(bed.services, volid)).toBe(true);
});

test('resumes from the memory of another VMID only if no other VM needs it', async () => {
  const state = { volid: 'local:100/vm-100-state-suspend.raw', hardware: {} };
  const text = `lock: suspended\nvmstate: ${state.volid}`;
  await place(200, text);
  expect(() => assertOwnState(bed.services, 200, state)).not.toThrow();
  await place(100, text);
  expect(() => assertOwnState(bed.services, 200, state)).toThrow('VM 100 also needs the saved memory');
  expect(() => assertOwnState(bed.services, 100, state)).not.toThrow();
});

test('parses only the configs that name the volume, and finds the same users among many lookups', async () => {
  await place(100, `scsi0: ${volid}`);
  for (let vmid = 101; vmid < 131; vmid++) await place(vmid, `scsi0: local:${vmid}/vm-${vmid}-disk-0.raw`);
  const split = vi.spyOn(String.prototype, 'split');
  const users = findVolumeUsers(bed.services, volid);
  const parsed = split.mock.contexts.filter((text) => /^scsi0: .*\n$/.test(String(text)));
  split.mockRestore();
  expect(users).toMatchObject([{ vmid: 100 }]);
  expect(parsed).toHaveLength(1);
  const usersOf = indexVolumeUsers(bed.services, 'local');
  for (let round = 0; round < 30; round++) expect(usersOf(volid)).toEqual(users);
});
