import { beforeEach, describe, expect, it, vi } from 'vitest';
import { MemoryStore } from '../../config-store/memory-store.ts';
import { createLogger } from '../../host/log.ts';
import { FailedVerifications } from '../datastore/failed-verifications.ts';
import { createMemoryDriver, type MemoryDriver } from '../testing/memory-driver.ts';
import { createStorageManager } from './configured-storages.ts';
import type { DriverFactory } from './driver.ts';
import type { StorageManager } from './manager.ts';
import type { StorageManagerOptions } from './operations/context.ts';
import type { StorageTypes } from './registry.ts';

const MiB = 1024 * 1024;
const document = `memory: one
	content images,iso

memory: off
	disable

memory: elsewhere
	nodes pve2,pve3

memory: plain

nfs: strange
	server 10.0.0.1
`;

let store: MemoryStore;
let manager: StorageManager;
let created: string[];
let activations: number;

const types: StorageTypes = {
  memory: {
    create: (config) => {
      created.push(config.storage);
      const driver = createMemoryDriver(config);
      driver.activate = async () => {
        activations++;
        if (config.properties.broken) throw new Error('no such device');
      };
      return driver;
    },
    required: [],
    fixed: [],
    options: [],
    content: ['images'],
    defaultContent: ['images'],
  },
};

const write = (text: string) => store.commit([], [{ path: 'storage.cfg', text }]);

beforeEach(async () => {
  store = new MemoryStore();
  created = [];
  activations = 0;
  await write(document);
  manager = createStorageManager({
    store,
    node: 'pve1',
    paths: { root: '/nowhere', storage: '/nowhere/storage' },
    log: createLogger('test', 'silent'),
    types,
  });
});

it('remembers the damage of a removed volume, but not for a later one with its name', async () => {
  const allocate = () => manager.allocate('one', { vmid: 100, size: MiB, format: 'raw' });
  const volid = await allocate();
  const { name } = await manager.info(volid);
  const failed = new FailedVerifications({ store, node: 'pve1' }, manager.config('one'));
  await failed.set(name, true);
  await manager.remove(volid, 'requested');
  expect(failed.sourcesOfDamage()).toEqual([name]);
  expect(await allocate()).toBe(volid);
  expect((await manager.info(volid)).verified).toBeUndefined();
});

it('times out once on a hung storage, then immediately reports it as inactive until it responds again', async () => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  const pendingQueries: (() => void)[] = [];
  const waitForQueries = (count: number) => vi.waitFor(() => expect(pendingQueries).toHaveLength(count));
  const status = () =>
    new Promise<never>((_, reject) => void pendingQueries.push(() => reject(new Error('gone'))));
  const create: DriverFactory = (config) =>
    Object.assign(createMemoryDriver(config), config.storage === 'one' ? { status } : {});
  manager = createStorageManager({
    store,
    node: 'pve1',
    paths: { root: '/nowhere', storage: '/nowhere/storage' },
    log: createLogger('test', 'silent'),
    types: { memory: { ...types.memory, create } },
  } as StorageManagerOptions);
  const first = manager.summary('one');
  await waitForQueries(1);
  expect((await manager.summary('plain')).active).toBe(true);
  await vi.advanceTimersByTimeAsync(15_000);
  expect((await first).active).toBe(false);
  expect((await manager.summary('one')).active).toBe(false);
  expect(pendingQueries).toHaveLength(1);
  pendingQueries[0]?.();
  await vi.advanceTimersByTimeAsync(1);
  const again = manager.summary('one');
  await waitForQueries(2);
  pendingQueries[1]?.();
  expect((await again).active).toBe(false);
  vi.useRealTimers();
});

it('pauses a task while the storage is nearly full, and logs the pause and the resumption once', async () => {
  const taskLog: string[] = [];
  let isNearlyFull = true;
  const create: DriverFactory = (config) =>
    Object.assign(createMemoryDriver(config), {
      isNearlyFull: async () => isNearlyFull,
      blockSource: () => ({ driver: 'host_device', filename: '/dev/pool/disk' }),
    });
  manager = createStorageManager({
    store,
    node: 'pve1',
    paths: { root: '/nowhere', storage: '/nowhere/storage' },
    log: createLogger('test', 'silent'),
    types: { memory: { ...types.memory, create } },
    logToTask: (line) => void taskLog.push(String(line)),
  } as StorageManagerOptions);
  const volid = await manager.allocate('one', { vmid: 100, format: 'raw', size: MiB });
  const { mustWait } = await manager.imageSource(volid);
  expect([await mustWait?.(), await mustWait?.()]).toEqual([true, true]);
  isNearlyFull = false;
  expect(await mustWait?.()).toBe(false);
  expect(taskLog).toEqual([
    expect.stringMatching(/^Paused: storage 'one' is almost full/),
    expect.stringMatching(/^Continuing/),
  ]);
});

describe('storages of a node', () => {
  it('lists only the storages that are configured for this node', () => {
    expect(manager.configs().map((config) => config.storage)).toEqual(['one', 'off', 'plain', 'strange']);
  });

  it('reports why a storage cannot be used', async () => {
    const driverError = async (storage: string) => {
      const error = await manager.driver(storage).catch((caught: unknown) => caught);
      return [(error as { code: string }).code, (error as Error).message];
    };
    expect(await driverError('nope')).toEqual(['not-found', "storage 'nope' does not exist"]);
    expect(await driverError('off')).toEqual(['state', "storage 'off' is disabled"]);
    expect(await driverError('elsewhere')).toEqual([
      'state',
      "storage 'elsewhere' is not available on node 'pve1'",
    ]);
    expect((await driverError('strange'))[1]).toMatch(
      /type 'nfs', which is not supported; supported: memory/,
    );
    expect(await driverError('toString')).toEqual(['not-found', "storage 'toString' does not exist"]);
  });

  it('caches a driver until the storage definition changes', async () => {
    const first = await manager.driver('one');
    expect(await manager.driver('one')).toBe(first);
    await Promise.all([manager.driver('plain'), manager.driver('plain'), manager.driver('plain')]);
    expect(created).toEqual(['one', 'plain']);
    expect(activations).toBe(2);
    await write(document.replace('content images,iso', 'content images'));
    expect(await manager.driver('one')).not.toBe(first);
    expect(created).toEqual(['one', 'plain', 'one']);
    await manager.driver('plain');
    expect(created).toHaveLength(3);
    await write(document.replace('memory: plain', ''));
    await expect(manager.driver('plain')).rejects.toThrow(/does not exist/);
  });

  it('reports an unreachable storage as inactive and retries its activation', async () => {
    await write('memory: bad\n\tbroken 1\n');
    expect(await manager.summary('bad')).toMatchObject({ active: false, enabled: true, total: 0 });
    await expect(manager.driver('bad')).rejects.toThrow(/no such device/);
    expect(activations).toBe(2);
  });

  it('reports a storage of a shared type as shared while it is inactive', async () => {
    await write('rbd: pool\n\tdisable 1\n');
    expect(await manager.summary('pool')).toMatchObject({ active: false, shared: true });
  });

  it('returns a summary for storages that are disabled, unsupported or restricted to other nodes', async () => {
    expect(await manager.summary('one')).toMatchObject({
      active: true,
      enabled: true,
      content: ['images', 'iso'],
    });
    expect(await manager.summary('plain')).toMatchObject({ content: ['images'] });
    expect(await manager.summary('off')).toMatchObject({ active: false, enabled: false });
    expect(await manager.summary('elsewhere')).toMatchObject({ active: false, enabled: true });
    expect(await manager.summary('strange')).toMatchObject({ active: false });
  });

  it('rejects content types that the storage does not allow', () => {
    manager.assertContentAllowed('one', 'iso');
    expect(() => manager.assertContentAllowed('one', 'backup')).toThrow(
      "storage 'one' does not support content type 'backup' (allowed: images, iso)",
    );
    manager.assertContentAllowed('plain', 'images');
    expect(() => manager.assertContentAllowed('plain', 'iso')).toThrow(/allowed: images/);
    expect(() => manager.assertContentAllowed('nope', 'iso')).toThrow("storage 'nope' does not exist");
  });

  it('falls back to the default storage if storage.cfg does not exist', async () => {
    await store.commit([], [{ path: 'storage.cfg', text: null }]);
    expect(manager.configs()).toMatchObject([{ storage: 'local', properties: { path: '/nowhere/storage' } }]);
  });
});

describe('volume IDs', () => {
  it('accepts and returns full volume IDs', async () => {
    const volid = await manager.allocate('one', { vmid: 100, format: 'qcow2', size: MiB });
    expect(volid).toBe('one:100/vm-100-disk-0.qcow2');
    expect(await manager.info(volid)).toMatchObject({ volid, vmid: 100 });
    expect((await manager.list('one')).map((volume) => volume.volid)).toEqual([volid]);
    await manager.resize(volid, 2 * MiB);
    expect((await manager.info(volid)).size).toBe(2 * MiB);
    const driver = (await manager.driver('one')) as MemoryDriver;
    const base = await driver.makeBase('100/vm-100-disk-0.qcow2');
    const clone = await driver.linkedClone(base, 101);
    expect(await manager.info(`one:${clone}`)).toMatchObject({ parent: `one:${base}` });
    await manager.remove(`one:${clone}`, 'requested');
    await expect(manager.info(`one:${clone}`)).rejects.toThrow(`volume 'one:${clone}' does not exist`);
  });

  it.each(['one:../x', 'nocolon', 'one:', ':x', '/etc/passwd', 'one:iso/..'])('rejects %j', async (volid) => {
    await expect(manager.info(volid)).rejects.toMatchObject({ code: 'parameter' });
    await expect(manager.remove(volid, 'requested')).rejects.toMatchObject({ code: 'parameter' });
    await expect(manager.path(volid)).rejects.toMatchObject({ code: 'parameter' });
    await expect(manager.blockSource(volid)).rejects.toMatchObject({ code: 'parameter' });
  });
});
