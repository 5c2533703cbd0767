/** @module-tag safety */
import { mkdtemp, readdir, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { MemoryStore } from '../../config-store/memory-store.ts';
import { createLogger } from '../../host/log.ts';
import { processStat } from '../../host/process/procfs.ts';
import { createStorageManager } from '../core/configured-storages.ts';
import type { DriverFactory } from '../core/driver.ts';
import type { StorageManager } from '../core/manager.ts';
import { createMemoryDriver } from '../testing/memory-driver.ts';
import { VolumeClaims } from './volume-claims.ts';

let folder: string;
let manager: StorageManager;
let released: number[];
let daemonLock: string | undefined;

const create: DriverFactory = (config, host) =>
  Object.assign(createMemoryDriver(config), {
    prepare: async () => host.claimVolumes?.(100),
    release: async (vmid: number) => {
      if (config.storage === 'broken') throw new Error('no such volume group');
      released.push(vmid);
    },
  });

beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'ryokan-claims-'));
  released = [];
  daemonLock = undefined;
  const store = new MemoryStore();
  await store.commit([], [{ path: 'storage.cfg', text: 'memory: broken\n\nmemory: san\n' }]);
  const content = ['images'] as const;
  manager = createStorageManager({
    store,
    node: 'pve1',
    paths: { root: '/nowhere', storage: '/nowhere/storage' },
    log: createLogger('test'),
    types: { memory: { create, required: [], fixed: [], options: [], content, defaultContent: content } },
    claims: new VolumeClaims(
      folder,
      { with: (_name, work) => work(), holder: (name) => (name === daemonLock ? 'daemon' : undefined) },
      true,
    ),
  });
});
afterEach(() => rm(folder, { recursive: true }));

it('releases the volumes of a guest on every storage, even if one storage fails', async () => {
  await manager.releaseVolumes(100);
  expect(released).toEqual([100]);
});

it('keeps a prepared volume active until the task ends', async () => {
  await (await manager.driver('san')).prepare?.('vm-100-disk-0');
  await manager.releaseVolumes(100);
  expect(released).toEqual([]);
  await manager.releaseClaimedVolumes();
  expect([released, await readdir(folder)]).toEqual([[100], []]);
});

it('honors the claim of another process only while that process lives', async () => {
  const startTime = processStat(process.ppid)?.startTime ?? 0;
  await writeFile(join(folder, `100.${process.ppid}.${startTime}`), '');
  await writeFile(join(folder, `200.${process.ppid}.${startTime + 1}`), '');
  await manager.releaseVolumes(100);
  await manager.releaseVolumes(200);
  expect(released).toEqual([200]);
});

it('keeps volumes active while the daemon attaches a disk to their guest', async () => {
  daemonLock = 'qemu-100';
  await manager.releaseVolumes(100);
  await manager.releaseVolumes(200);
  expect(released).toEqual([200]);
});

it('keeps the claim of another task in the same worker', async () => {
  let task = 'first';
  const locks = { with: <T>(_name: string, work: () => Promise<T>) => work(), holder: () => undefined };
  const claims = new VolumeClaims(folder, locks, true, () => task);
  await claims.claim(100);
  task = 'second';
  await claims.claim(100);
  expect(await claims.dropAll()).toEqual([100]);
  await claims.unlessClaimed(100, async () => void released.push(100));
  expect(released).toEqual([]);
});
