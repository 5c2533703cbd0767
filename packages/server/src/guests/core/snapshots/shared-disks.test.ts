/** @module-tag safety */

import { afterEach, beforeEach, expect, test } from 'vitest';
import { Testbed } from '../../../api/handlers/storage/testing/storage-testbed.ts';
import { run } from '../../../host/process/exec.ts';
import { testTask } from '../../../node/testing/services.ts';
import { guestDrivers } from '../../drivers.ts';
import { checkTarget } from '../../lxc/maintenance.ts';
import { resizeTarget } from '../../lxc/volumes/resize.ts';
import { mountVolumes } from '../../lxc/volumes/task-mount.ts';
import { resizeDisk } from '../../qemu/resize.ts';
import { readGuest, registerGuest } from '../guest-store.ts';
import { volumeExists } from '../owned-volumes.ts';
import { removeWithVolumes } from '../removal.ts';
import { driverOf, hasSnapshot } from './operations.ts';
import { removeSnapshot } from './removal.ts';
import { rollbackGuest } from './rollback.ts';
import { warnOfDisksInUse } from './shared-disks.ts';
import { takeSnapshot } from './snapshot.ts';

const { qemu } = guestDrivers;
const signal = new AbortController().signal;
const task = testTask({ signal });
let bed: Testbed;
let volid: string;
let disk: string;
let snapshot: string;

const io = async (command: string) =>
  run('qemu-io', ['-f', 'qcow2', '-c', command, await bed.services.storage.path(volid)]);

/** Creates a disk of VMID 100 on a shared storage, with data that is newer than its snapshot. */
beforeEach(async () => {
  bed = await Testbed.make();
  const text = `dir: chain\n\tpath ${bed.services.paths.storage}\n\tcontent images\n\tshared 1\n\tsnapshot-as-volume-chain 1\n`;
  await bed.services.store.commit([], [{ path: 'storage.cfg', text }]);
  volid = await bed.services.storage.allocate('chain', { vmid: 100, format: 'qcow2', size: 1024 ** 2 });
  disk = `scsi0: ${volid}\n`;
  snapshot = `\n[one]\n${disk}`;
  const { driver, name } = await driverOf(bed.services, volid);
  await driver.snapshotCreate(name, 'one');
  await io('write -P 2 0 4k');
});
afterEach(() => bed.cleanup());

const register = (vmid: number, text: string, node = 'pve1') =>
  registerGuest(bed.services.store, 'qemu', node, vmid, text, 'test');
const rollBack = (vmid: number) => rollbackGuest(bed.services, qemu, vmid, 'one', task);
const remove = (vmid: number, force = false) =>
  removeSnapshot(bed.services, qemu, vmid, { name: 'one', force }, task);
const config = (vmid: number) => readGuest(bed.services.store, 'qemu', 'pve1', vmid).file;

test("does not roll back the guest's own disk while another guest has it attached", async () => {
  await register(100, `unused0: ${volid}\n${snapshot}`);
  await register(101, disk, 'pve2');
  await expect(rollBack(100)).rejects.toThrow('used by guest 101');
  await io('read -P 2 0 4k');
});

test('does not roll back a disk of another VMID that has been detached', async () => {
  await register(101, `cores: 1\n${snapshot}`);
  await expect(rollBack(101)).rejects.toThrow('no longer attached');
  await io('read -P 2 0 4k');
});

test('rolls back an attached disk that other guests only list as unused or in a snapshot', async () => {
  await register(100, `unused0: ${volid}\n\n[other]\n${disk}`);
  await register(101, disk + snapshot);
  await rollBack(101);
  await io('read -P 0 0 4k');
});

test('does not merge the snapshot of a qcow2 image that is attached on another node', async () => {
  await register(101, `cores: 1\n${snapshot}`);
  await register(102, disk, 'pve2');
  await expect(remove(101)).rejects.toThrow('used by guest 102');
  expect(config(101).properties.lock).toBeUndefined();
  await remove(101, true);
  expect(config(101).snapshots).toEqual({});
  expect(await hasSnapshot(bed.services, volid, 'one')).toBe(true);
});

test("keeps the original's snapshot and memory when the snapshot is removed from a copied config", async () => {
  const state = { vmid: 100, format: 'raw', size: 1024 ** 2, name: 'vm-100-state-one.raw' } as const;
  const memory = await bed.services.storage.allocate('chain', state);
  await register(100, `${disk}${snapshot}vmstate: ${memory}\n`);
  await register(101, `cores: 1\n${snapshot}vmstate: ${memory}\n`);
  await remove(101);
  expect(config(101).snapshots).toEqual({});
  expect(await hasSnapshot(bed.services, volid, 'one')).toBe(true);
  expect(await volumeExists(bed.services, memory)).toBe(true);
  await remove(100);
  expect(await hasSnapshot(bed.services, volid, 'one')).toBe(false);
  expect(await volumeExists(bed.services, memory)).toBe(false);
});

test('does not list a disk of another VMID as unused after a rollback or a snapshot removal', async () => {
  await register(101, `${disk}\n[one]\ncores: 1\n`);
  await rollBack(101);
  expect(config(101).properties.unused0).toBeUndefined();
  await register(102, `cores: 1\n${snapshot}`);
  await remove(102);
  expect(config(102).properties.unused0).toBeUndefined();
});

test('does not snapshot or resize a qcow2 image that is attached on another node', async () => {
  await register(100, disk);
  await register(101, disk, 'pve2');
  await expect(takeSnapshot(bed.services, qemu, 100, { name: 'two' }, task)).rejects.toThrow(
    'used by guest 101',
  );
  await expect(resizeDisk(bed.services, 100, { disk: 'scsi0', size: '+1M' }, task)).rejects.toThrow(
    'used by guest 101',
  );
});

test('snapshots an image that a stopped VM on this node has attached', async () => {
  await register(100, disk);
  await register(101, disk);
  await takeSnapshot(bed.services, qemu, 100, { name: 'two' }, task);
  expect(await hasSnapshot(bed.services, volid, 'two')).toBe(true);
});

test('keeps a disk of another VMID even if the caller lists it for removal with the guest', async () => {
  await register(101, disk);
  await removeWithVolumes(bed.services, qemu, 101, new Set([volid]), task);
  expect(await volumeExists(bed.services, volid)).toBe(true);
});

test('does not check, resize or mount a file system that is attached on another node', async () => {
  const { services } = bed;
  const volume = await services.storage.allocate('chain', { vmid: 100, format: 'raw', size: 1024 ** 2 });
  await registerGuest(services.store, 'lxc', 'pve1', 100, `rootfs: ${volume}\n`, 'test');
  await registerGuest(services.store, 'lxc', 'pve2', 101, `mp0: ${volume},mp=/data\n`, 'test');
  for (const operation of [
    () => checkTarget(services, 100, 'rootfs'),
    () => resizeTarget(services, 100, { disk: 'rootfs', size: '+1M' }),
    () => mountVolumes({ services, vmid: 100, ids: [] }, [{ key: 'rootfs', value: { volume } }], task),
  ])
    await expect(operation()).rejects.toThrow('used by guest 101');
});

test.each([
  { other: 'scsi0', node: 'pve1', isRunning: true, options: '', count: 1 },
  { other: 'scsi0', node: 'pve2', isRunning: false, options: '', count: 1 },
  { other: 'scsi0', node: 'pve1', isRunning: false, options: '', count: 0 },
  { other: 'unused0', node: 'pve1', isRunning: true, options: '', count: 0 },
  { other: 'scsi0', node: 'pve2', isRunning: true, options: ',shared=1', count: 0 },
])('warns at a start if another guest may be writing to a disk: %j', async (given) => {
  await register(100, `${given.other}: ${volid}\n`, given.node);
  await register(101, `scsi0: ${volid}${given.options}\n`);
  const warnings: string[] = [];
  const warn = (text: unknown) => void warnings.push(String(text));
  warnOfDisksInUse(bed.services, qemu.config, 101, () => given.isRunning, { warn });
  expect(warnings).toEqual(Array(given.count).fill(expect.stringContaining('Guest 100')));
});
