import { writeFile } from 'node:fs/promises';
import { expect, onTestFinished, test, vi } from 'vitest';
import { Testbed } from '../api/handlers/storage/testing/storage-testbed.ts';
import { testServices } from '../node/testing/services.ts';
import { reclaimableDisks } from './disks.ts';

test('does not offer the base of a linked clone that no config names', async () => {
  const bed = await Testbed.make();
  onTestFinished(() => bed.cleanup());
  const { store, storage } = bed.services;
  const disk = await storage.allocate('local', { vmid: 100, format: 'qcow2', size: 1024 ** 2 });
  const clone = await storage.linkedClone(await storage.makeBase(disk), 101);
  const services = testServices({ store, storage, tasks: { list: () => ({ rows: [] }) } });
  const { unknown = [] } = await reclaimableDisks(services, { can: () => true, authorize() {} }, 'local');
  expect(unknown.map(({ name }) => name)).toEqual([clone]);
}, 60_000);

test('lists the disks of VMs and containers together', async () => {
  const bed = await Testbed.make();
  onTestFinished(() => bed.cleanup());
  const { store, storage } = bed.services;
  await store.commit([], [{ path: 'vmlist/101', text: 'lxc other\n' }]);
  const allocate = (vmid: number) => storage.allocate('local', { vmid, format: 'raw', size: 1024 ** 2 });
  const disks = [await allocate(100), await allocate(101)];
  const list = vi.spyOn(storage, 'list');
  const services = testServices({ store, storage, tasks: { list: () => ({ rows: [] }) } });
  const { unknown = [] } = await reclaimableDisks(services, { can: () => true, authorize() {} }, 'local');
  expect(unknown.map(({ name }) => name)).toEqual(disks);
  expect(list).toHaveBeenCalledTimes(1);
}, 60_000);

test('adds the copies that are the snapshots of a raw image to its size', async () => {
  const bed = await Testbed.make();
  onTestFinished(() => bed.cleanup());
  const { store, storage } = bed.services;
  const disk = await storage.allocate('local', { vmid: 100, format: 'raw', size: 1024 ** 2 });
  await writeFile(await storage.path(disk), Buffer.alloc(1024 ** 2, 1));
  await (await storage.driver('local')).snapshotCreate(disk.replace('local:', ''), 'old');
  const services = testServices({ store, storage, tasks: { list: () => ({ rows: [] }) } });
  const { unknown } = await reclaimableDisks(services, { can: () => true, authorize() {} }, 'local');
  expect(unknown).toMatchObject([{ name: disk, used: 2 * 1024 ** 2 }]);
}, 60_000);
