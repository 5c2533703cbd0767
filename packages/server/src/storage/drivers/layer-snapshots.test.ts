/** @module-tag safety */
import { mkdtemp, readdir, rename, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { partial } from '@ryokan/api/testing/partial.ts';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { run } from '../../host/process/exec.ts';
import { createImage, relinkImage } from '../images/qemu-img.ts';
import { createDirDriver } from './dir/dir.ts';
import { FileLayers } from './dir/dir-layers.ts';
import { LayerSnapshots } from './layer-snapshots.ts';
import { VolumeLayers } from './lvm/lvm-layers.ts';

const store = new FileLayers(undefined);
const snapshots = new LayerSnapshots(store);
let folder: string;
let image: { name: string; path: string };
const io = (command: string) => run('qemu-io', ['-f', 'qcow2', '-c', command, image.path]);

beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'ryokan-chain-'));
  image = { name: 'disk', path: join(folder, 'vm-100-disk-0.qcow2') };
  await createImage(image.path, { format: 'qcow2', size: 1024 ** 2 });
});
afterEach(() => rm(folder, { recursive: true }));

test('merges a snapshot that its overlay refers to by an absolute path', async () => {
  await io('write -P 7 0 4k');
  await snapshots.create(image, 'one');
  await relinkImage(image.path, store.layerPath(image, 'one'));
  await snapshots.delete(image, 'one');
  await expect(io('read -P 7 0 4k')).resolves.toBeDefined();
});

test('finds the base of a linked clone below a snapshot with an absolute path', async () => {
  const driver = createDirDriver({
    storage: 'chains',
    type: 'dir',
    properties: { path: folder, 'snapshot-as-volume-chain': '1' },
  });
  const base = await driver.makeBase(await driver.allocate({ vmid: 100, format: 'qcow2', size: 1024 ** 2 }));
  const clone = await driver.linkedClone(base, 101);
  await driver.snapshotCreate(clone, 'one');
  const path = driver.path(clone);
  await relinkImage(path, store.layerPath({ name: clone, path }, 'one'));
  expect((await driver.info(clone)).parent).toBe(base);
});

test('does not count the snapshots of an LVM image with a longer name as companions', async () => {
  const own = ['vm-100-data.qcow2', 'snap_vm-100-data_one.qcow2'];
  const other = ['vm-100-data_old.qcow2', 'snap_vm-100-data_old_one.qcow2'];
  const volumes = async () => [...own, ...other].map((name) => ({ lv_name: name }));
  const layers = new VolumeLayers(partial({ volumes }));
  expect(await layers.companions({ name: 'data', path: '/dev/san/vm-100-data.qcow2' })).toEqual([
    '/dev/san/snap_vm-100-data_one.qcow2',
  ]);
});

test('keeps a renamed image readable if it refers to its snapshot by an absolute path', async () => {
  await io('write -P 7 0 4k');
  await snapshots.create(image, 'one');
  await relinkImage(image.path, store.layerPath(image, 'one'));
  const from = image;
  image = { name: 'renamed', path: join(folder, 'vm-101-disk-0.qcow2') };
  await rename(from.path, image.path);
  await snapshots.followRename(from, image);
  await expect(io('read -P 7 0 4k')).resolves.toBeDefined();
});

test('renames the snapshots of an image whose header is damaged', async () => {
  await snapshots.create(image, 'one');
  await writeFile(image.path, 'damaged');
  const to = { name: 'trashed', path: join(folder, 'vm-100-aside-0123abcd.qcow2') };
  await rename(image.path, to.path);
  await snapshots.followRename(image, to);
  expect((await readdir(folder)).sort()).toEqual([
    'snap-one-vm-100-aside-0123abcd.qcow2',
    'vm-100-aside-0123abcd.qcow2',
  ]);
});
