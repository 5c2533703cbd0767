/** @module-tag safety */
import { statfsSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { expect, onTestFinished, test } from 'vitest';
import { Testbed } from '../../../api/handlers/storage/testing/storage-testbed.ts';
import { run } from '../../../host/process/exec.ts';
import { testServices, testTask } from '../../../node/testing/services.ts';
import { FleecingTargets } from './fleecing-targets.ts';

test.each([
  ['still has space', 200, { available: 60 }, 100, false],
  ['is about to fill up', 200, { available: 40 }, 100, true],
  ['is about to run out of metadata space', 200, { metadata: 0.96 }, 100, true],
  ['has enough space in its trash', 200, { available: 40, trash: 30 }, 100, false],
  ['was almost full before the backup', 40, { available: 35 }, 100, false],
  ['can hold both images completely', 200, { available: 40 }, 15, false],
  ['can hold only one of the images', 200, { available: 40 }, 30, true],
])('judges a thin pool that %s', async (_title, available, change, size, isLow) => {
  let status = { total: 1000, available, metadata: 0.1, trash: 0 };
  const services = testServices({
    storage: {
      info: async () => ({ size }),
      driver: async () => ({ capabilities: { thin: true }, status: async () => status }),
      allocate: async () => 'pool:vm-100-disk-9',
      imageSource: async () => ({ source: { driver: 'host_device' as const } }),
      async makeRoom() {
        status = { ...status, available: status.available + status.trash, trash: 0 };
        return true;
      },
    },
  });
  const targets = new FleecingTargets(services, 100, 2, testTask());
  for (const index of [0, 1])
    await targets.add({ key: `scsi${index}`, volid: `pool:vm-100-disk-${index}` }, { scratch: 'pool' });
  status = { ...status, ...change };
  expect(await Promise.all(targets.spaceChecks.map((check) => check.isLow()))).toEqual([isLow]);
});

test('watches an image file on another storage than its disk', async () => {
  const bed = await Testbed.make();
  onTestFinished(() => bed.cleanup());
  await bed.call('POST', '/storage', {
    storage: 'other',
    type: 'dir',
    path: `${bed.root}/storage/other`,
    content: 'images',
  });
  const volid = await bed.services.storage.allocate('local', { vmid: 100, format: 'raw', size: 1024 ** 2 });
  const targets = new FleecingTargets(bed.services, 100, 1, testTask());
  await targets.add({ key: 'scsi0', volid }, { scratch: 'other' });
  expect(await Promise.all(targets.spaceChecks.map((check) => check.isLow()))).toEqual([false]);
}, 60_000);

// The test needs a file system that refuses a file of 16 TiB.
test.runIf(statfsSync(tmpdir()).type === 0xef53)(
  'uses qcow2 for a disk that exceeds the file size of ext4',
  async () => {
    const bed = await Testbed.make();
    onTestFinished(() => bed.cleanup());
    const { storage } = bed.services;
    const volid = await storage.allocate('local', { vmid: 100, format: 'qcow2', size: 1024 ** 2 });
    await storage.resize(volid, 2 ** 44);
    const targets = new FleecingTargets(bed.services, 100, 1, testTask());
    const { source } = await targets.add({ key: 'scsi0', volid }, { scratch: 'local' });
    const { stdout } = await run('qemu-img', ['info', '--output=json', `json:${JSON.stringify(source)}`]);
    expect(JSON.parse(stdout)).toMatchObject({ format: 'qcow2', 'virtual-size': 2 ** 44 });
    await targets.removeImages();
    expect(await storage.list('local', { content: 'images' })).toMatchObject([{ volid }]);
  },
  60_000,
);

test('puts each image on the storage of its disk, and names only the storage that fills up', async () => {
  const free: Record<string, number> = { system: 200, data: 200 };
  const services = testServices({
    storage: {
      info: async () => ({ size: 100 }),
      driver: async (id: string) => ({
        capabilities: { thin: true },
        status: async () => ({ total: 1000, available: free[id] ?? 0 }),
      }),
      allocate: async (id: string) => `${id}:vm-100-disk-9`,
      imageSource: async () => ({ source: { driver: 'host_device' as const } }),
      makeRoom: async () => false,
    },
  });
  const targets = new FleecingTargets(services, 100, 2, testTask());
  for (const id of ['system', 'data'])
    await targets.add(
      { key: id, volid: `${id}:vm-100-disk-0` },
      { scratch: 'system', prefersOwnStorage: true },
    );
  free.data = 10;
  expect(await Promise.all(targets.spaceChecks.map((check) => check.isLow()))).toEqual([false, true]);
  expect(JSON.stringify(targets.failure)).not.toContain('system');
});
