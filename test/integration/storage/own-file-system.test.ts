/** Folder storages without options, whose disks are unmounted, swapped and moved. */
import { mkdir, mkdtemp, readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { OwnFileSystem } from '../../../packages/server/src/storage/core/activation/own-file-system.ts';
import { createDirDriver } from '../../../packages/server/src/storage/drivers/dir/dir.ts';
import { startNode, type TestNode } from '../../support/node/node.ts';

let node: TestNode;
beforeAll(async () => {
  node = await startNode({ withoutTrash: true });
  await node.cli('qm', 'create', '100', '--memory', '32', '--scsi0', 'local:0.001');
});
afterAll(() => node?.stop());

/** Returns an empty mount point, and functions that put disks there. A disk is formatted at its first use. */
async function mountPoint(mkfs = 'mkfs.ext4') {
  const folder = await mkdtemp('/tmp/ryokan-own-disk-');
  const point = join(folder, 'usb');
  await mkdir(point);
  const unplug = (at = point) => run('umount', [at], { okCodes: [0, 32] });
  const plug = async (disk: string, at = point) => {
    const image = join(folder, disk);
    if (!(await readdir(folder)).includes(disk)) {
      await run('truncate', ['--size', '200M', image]);
      await run(mkfs, ['-q', image]);
    }
    await unplug(at);
    await run('mount', ['-o', 'loop', image, at]);
  };
  onTestFinished(async () => {
    await run('umount', ['--lazy', point, join(point, 'dump')], { okCodes: [0, 1, 32, 64] });
    await rm(folder, { recursive: true });
  });
  return { point, path: join(point, 'ryokan'), plug, unplug };
}

const add = (type: string, storage: string, path: string, content: string, ...options: string[]) =>
  node.cli('pvesm', 'add', type, storage, '--path', path, '--content', content, ...options);
const backUp = (storage: string) => node.cli('vzdump', '100', '--storage', storage);
const allocate = (storage: string, disk: number) =>
  node.cli('pvesm', 'alloc', storage, '100', `vm-100-disk-${disk}.raw`, '1M');

test.each([
  ['dir', '0', 'mkfs.ext4'],
  ['dir', '1', 'mkfs.ext4'],
  ['btrfs', '0', 'mkfs.btrfs'],
])('writes nothing to the system disk for a %s storage with deduplicate=%s', async (type, dedup, mkfs) => {
  const { point, path, plug, unplug } = await mountPoint(mkfs);
  const storage = `${type}${dedup}`;
  await plug('a');
  await add(type, storage, path, 'backup,images', '--deduplicate', dedup);
  await backUp(storage);
  await unplug();
  const output = await backUp(storage).then(String, (error) => `${error} ${error.stdout} ${error.stderr}`);
  expect(output).toMatch(/nothing is mounted.*pvesm accept-disk/);
  expect(output).not.toContain('failed to revert');
  await expect(allocate(storage, 1)).rejects.toThrow('nothing is mounted');
  expect(await readdir(point)).toEqual([]);
  await plug('a');
  await allocate(storage, 1);
});

test('rotates prepared backup disks at one mount point, and refuses other disks', async () => {
  const { point, path, plug } = await mountPoint();
  await plug('other');
  await add('dir', 'other', path, 'backup');
  await node.cli('pvesm', 'remove', 'other');
  await plug('a');
  await add('dir', 'rotated', path, 'backup');
  await plug('other');
  await expect(backUp('rotated')).rejects.toThrow('is not the one');
  await plug('b');
  await expect(backUp('rotated')).rejects.toThrow('is not the one');
  expect(await readdir(point)).toEqual(['lost+found']);
  await mkdir(path);
  await backUp('rotated');
  await plug('a');
  await backUp('rotated');
});

test('neither writes to nor accepts what replaces its disk in the middle of an activation', async () => {
  const { point, path, plug, unplug } = await mountPoint();
  const driverOf = (storage: string) => {
    const dataFolder = join(point, '../data');
    const config = { storage, type: 'dir', properties: { path, content: 'backup' } };
    return createDirDriver(config, { node: { dataFolder, stateFolder: join(dataFolder, storage) } });
  };
  await plug('other');
  await driverOf('other').activate();
  await plug('a');
  const driver = driverOf('own');
  await driver.activate();
  const { activate } = OwnFileSystem.prototype;
  using spy = vi.spyOn(OwnFileSystem.prototype, 'activate');
  const afterCheck = (change: () => Promise<unknown>) =>
    spy.mockImplementationOnce(function (this: OwnFileSystem, prepareRoot) {
      return activate.call(this, () => change().then(prepareRoot));
    });

  afterCheck(unplug);
  await expect(driver.activate()).rejects.toThrow(`nothing is mounted at ${point}`);
  expect(await readdir(point)).toEqual([]);

  await plug('a');
  afterCheck(() => plug('other'));
  await driver.activate();
  await expect(driver.status()).rejects.toThrow('is not the one');
});

test("moves guests' disks to another disk or to the system disk only on request", async () => {
  const { point, plug, unplug } = await mountPoint();
  await add('dir', 'moved', point, 'images');
  await plug('a');
  await node.cli('pvesm', 'set', 'moved', '--content', 'images');
  await plug('b');
  await expect(allocate('moved', 1)).rejects.toThrow('pvesm accept-disk moved');
  await node.cli('pvesm', 'accept-disk', 'moved');
  await allocate('moved', 1);
  await plug('a');
  await expect(allocate('moved', 2)).rejects.toThrow('is not the one');
  await unplug();
  await expect(allocate('moved', 2)).rejects.toThrow('nothing is mounted');
  await node.cli('pvesm', 'accept-disk', 'moved');
  await allocate('moved', 2);
  expect(await readdir(join(point, 'images/100'))).toEqual(['vm-100-disk-2.raw']);
});

test('restores lost disks to their own storage on a new disk if it is the target', async () => {
  const { path, plug } = await mountPoint();
  await plug('a');
  await add('dir', 'lost', path, 'images');
  await node.cli('qm', 'create', '101', '--memory', '32', '--scsi0', 'lost:0.001');
  await node.cli('vzdump', '101', '--storage', 'local');
  await plug('b');
  await expect(node.cli('vzdump', 'restore-missing', '--vms', '101')).rejects.toThrow('still lack disks');
  await node.cli('vzdump', 'restore-missing', '--vms', '101', '--target-storage', 'lost');
  expect(await readdir(join(path, 'images/101'))).toHaveLength(1);
});

test('moves to the system disk when is_mountpoint is removed', async () => {
  const { point, plug, unplug } = await mountPoint();
  await plug('a');
  await add('dir', 'optional', point, 'images');
  await unplug();
  await expect(node.cli('pvesm', 'accept-disk', 'optional')).rejects.toThrow(
    "remove the option 'is_mountpoint'",
  );
  await node.cli('pvesm', 'set', 'optional', '--delete', 'is_mountpoint');
  await allocate('optional', 1);
});

test('refuses only backups without the disk of the backup folder', async () => {
  const { point, plug, unplug } = await mountPoint();
  const dump = join(point, 'dump');
  await mkdir(dump);
  await plug('a', dump);
  await add('dir', 'nested', point, 'backup,images');
  await unplug(dump);
  await expect(backUp('nested')).rejects.toThrow(`nothing is mounted at ${dump}`);
  expect(await readdir(dump)).toEqual([]);
  await allocate('nested', 1);
  await node.cli('pvesm', 'remove', 'nested');
  await expect(add('dir', 'nested', point, 'backup')).rejects.toThrow(`${dump} is a known mount point`);
});

test('adds no storage in place of an unmounted disk that a storage has used', async () => {
  const { point, path, plug, unplug } = await mountPoint();
  await plug('a');
  await add('dir', 'first', path, 'backup');
  await unplug();
  const refusal = `${point} is a known mount point`;
  await expect(add('dir', 'second', join(point, 'second'), 'backup')).rejects.toThrow(refusal);
  expect(await readdir(point)).toEqual([]);
  await mkdir(path);
  await node.cli('pvesm', 'remove', 'first');
  await expect(add('dir', 'first', path, 'backup')).rejects.toThrow(refusal);
  await add('dir', 'first', path, 'backup', '--disable', '1');
  await node.cli('pvesm', 'set', 'first', '--disable', '0');
  await expect(backUp('first')).rejects.toThrow('nothing is mounted');
  await add('dir', 'second', join(point, 'second'), 'images', '--is_mountpoint', 'no');
  await allocate('second', 1);
});

test.each([
  ['below', 'ryokan', '102'],
  ['at', '', '103'],
])(
  'changes options and names the cause while a storage %s a mount point is unplugged',
  async (storage, folder, vmid) => {
    const { point, plug, unplug } = await mountPoint();
    await plug('a');
    await add('dir', storage, join(point, folder), 'images,backup');
    await node.cli('qm', 'create', vmid, '--memory', '32', '--scsi0', `${storage}:0.001`);
    await unplug();
    await node.cli('pvesm', 'set', storage, '--prune-backups', 'keep-last=3');
    await expect(node.cli('qm', 'set', vmid, '--scsi1', `${storage}:0.01`)).rejects.toThrow(
      'nothing is mounted',
    );
    await expect(node.cli('qm', 'start', vmid)).rejects.toThrow(
      /scsi0: .* is offline(?!.*Restore the volume)/,
    );
    expect(await readdir(point)).toEqual([]);
  },
);
