/** @module-tag safety */
import { rename } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { Testbed } from '../../../api/handlers/storage/testing/storage-testbed.ts';
import { run } from '../../../host/process/exec.ts';
import { testTask } from '../../../node/testing/services.ts';
import { mergeRefusal } from '../../../storage/drivers/dir/merge-space.ts';
import { LayerSnapshots } from '../../../storage/drivers/layer-snapshots.ts';
import { guestDrivers } from '../../drivers.ts';
import { withPointInTime } from '../../lxc/copy/point-in-time.ts';
import { planClone } from '../copy/clone.ts';
import { readGuest, registerGuest } from '../guest-store.ts';
import { driverOf, hasSnapshot } from './operations.ts';
import { recoverSnapshotRemoval, removeSnapshot } from './removal.ts';
import { assertCanRollBack, finishRollback, rollbackGuest } from './rollback.ts';
import { abandonSnapshot, takeSnapshot } from './snapshot.ts';

const { qemu } = guestDrivers;
const signal = new AbortController().signal;
const task = testTask({ signal });
let bed: Testbed;
let volid: string;
let image: string;

beforeEach(async () => {
  bed = await Testbed.make();
  const text = `dir: chain\n\tpath ${bed.services.paths.storage}\n\tcontent images\n\tsnapshot-as-volume-chain 1\n`;
  await bed.services.store.commit([], [{ path: 'storage.cfg', text }]);
  volid = await bed.services.storage.allocate('chain', { vmid: 100, format: 'qcow2', size: 1024 ** 2 });
  image = await bed.services.storage.path(volid);
});
afterEach(() => bed.cleanup());

const register = (text: string) => registerGuest(bed.services.store, 'qemu', 'pve1', 100, text, 'test');
const io = (command: string) => run('qemu-io', ['-f', 'qcow2', '-c', command, image]);

async function snapshotOnStorage(snapshot: string): Promise<void> {
  const { driver, name } = await driverOf(bed.services, volid);
  await driver.snapshotCreate(name, snapshot);
}

test('refuses to roll back to or clone a chain snapshot after its removal was interrupted', async () => {
  await snapshotOnStorage('one');
  await io('write -P 2 0 4k');
  // This is the state after a kill between the merge and the rename: the snapshot holds newer data.
  await run('qemu-img', ['commit', '-d', image]);
  await register(`lock: snapshot-delete\nscsi0: ${volid}\n\n[one]\nscsi0: ${volid}\nsnapstate: delete\n`);
  await recoverSnapshotRemoval(bed.services, qemu, 100, { name: 'one', parts: 1 });
  await expect(assertCanRollBack(bed.services, qemu, 100, 'one')).rejects.toThrow('incomplete');
  const clone = planClone(bed.services, qemu, { vmid: 100, newid: 101, snapname: 'one' });
  await expect(clone).rejects.toThrow('incomplete');
});

test('keeps a snapshot that only the storage has when a new snapshot requests its name', async () => {
  await snapshotOnStorage('one');
  await register(`scsi0: ${volid}\n`);
  await expect(takeSnapshot(bed.services, qemu, 100, { name: 'one' }, task)).rejects.toThrow('exists');
  await abandonSnapshot(bed.services, qemu, 100, 'one');
  expect(await hasSnapshot(bed.services, volid, 'one')).toBe(true);
});

test("restores the image's name after a failed snapshot on a file system without hard links", async () => {
  await io('write -P 2 0 4k');
  await rename(image, join(dirname(image), 'snap-one-vm-100-disk-0.qcow2'));
  await register(`lock: snapshot\nscsi0: ${volid}\n\n[one]\nscsi0: ${volid}\nsnapstate: prepare\n`);
  await abandonSnapshot(bed.services, qemu, 100, 'one');
  expect(readGuest(bed.services.store, 'qemu', 'pve1', 100).file.snapshots).toEqual({});
  await io('read -P 2 0 4k');
});

test("keeps a container's snapshot that has the name of a task's temporary snapshot", async () => {
  await snapshotOnStorage('vzdump');
  const text = `rootfs: ${volid}\n\n[vzdump]\nrootfs: ${volid}\n`;
  await registerGuest(bed.services.store, 'lxc', 'pve1', 100, text, 'test');
  const disks = [{ key: 'rootfs', volid }];
  await withPointInTime(bed.services, 100, 'vzdump', disks, task, async () => {});
  const { driver, name } = await driverOf(bed.services, volid);
  expect(await driver.snapshotList(name)).toEqual(['vzdump']);
});

const config = () => readGuest(bed.services.store, 'qemu', 'pve1', 100).file;

test('keeps the protection that was turned on after the snapshot', async () => {
  await snapshotOnStorage('one');
  await register(`protection: 1\nscsi0: ${volid}\n\n[one]\nscsi0: ${volid}\n`);
  await rollbackGuest(bed.services, qemu, 100, 'one', task);
  expect(config().properties.protection).toBe('1');
});

test('rolls back to and removes a snapshot that was taken before a host disk was added', async () => {
  for (const name of ['one', 'two']) await snapshotOnStorage(name);
  const section = `scsi0: ${volid}\n`;
  await register(`${section}scsi1: /dev/disk/by-id/example\n\n[one]\n${section}\n[two]\n${section}`);
  await removeSnapshot(bed.services, qemu, 100, { name: 'two', force: false }, task);
  await rollbackGuest(bed.services, qemu, 100, 'one', task);
  expect(config().properties).toEqual({ parent: 'one', scsi0: volid });
});

test('does not finish an interrupted rollback under a running guest', async () => {
  await snapshotOnStorage('one');
  await io('write -P 2 0 4k');
  await register(`lock: rollback\nscsi0: ${volid}\n\n[one]\nscsi0: ${volid}\n`);
  const running = { ...qemu, lifecycle: { ...qemu.lifecycle, isRunning: () => true } };
  await expect(finishRollback(bed.services, running, 100, 'one')).rejects.toThrow('was started');
  await io('read -P 2 0 4k');
});

test.each([
  ['allows a rollback if the first disk', true, '', undefined],
  ['keeps the mark if a later disk', false, '', 'delete'],
  ['keeps an earlier mark if the first disk', true, 'snapstate: delete\n', 'delete'],
])('%s has no space to merge a snapshot', async (_title, isFirst, mark, expected) => {
  const empty = await bed.services.storage.allocate('chain', { vmid: 100, format: 'qcow2', size: 1024 ** 2 });
  const { driver, name } = await driverOf(bed.services, empty);
  await driver.snapshotCreate(name, 'one');
  await snapshotOnStorage('one');
  await io('write -P 2 0 512k');
  const disks = isFirst ? `scsi0: ${volid}\nscsi1: ${empty}\n` : `scsi0: ${empty}\nscsi1: ${volid}\n`;
  await register(`${disks}\n[one]\n${disks}${mark}`);
  const merge = LayerSnapshots.prototype.delete;
  const spy = vi.spyOn(LayerSnapshots.prototype, 'delete').mockImplementation(function (
    this: LayerSnapshots,
    disk,
    snapshot,
  ) {
    return disk.path === image ? Promise.reject(mergeRefusal(image, 2, 1)) : merge.call(this, disk, snapshot);
  });
  onTestFinished(() => spy.mockRestore());
  const removal = removeSnapshot(bed.services, qemu, 100, { name: 'one', force: false }, task);
  await expect(removal).rejects.toThrow('temporarily needs');
  await recoverSnapshotRemoval(bed.services, qemu, 100, { name: 'one', parts: mark ? -1 : 2 });
  expect(config().properties.lock).toBeUndefined();
  expect(config().snapshots.one?.snapstate).toBe(expected);
  if (expected) return;
  await rollbackGuest(bed.services, qemu, 100, 'one', task);
  await io('read -P 0 0 512k');
});
