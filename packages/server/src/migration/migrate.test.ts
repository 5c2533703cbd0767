/**
 * HA moves a container on shared storage without a task. The container must not end up running on both nodes,
 * or on a node without its volumes.
 *
 * @module-tag safety
 */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { partial } from '@ryokan/api/testing/partial.ts';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { MemoryStore } from '../config-store/memory-store.ts';
import { guestOwner, registerGuest } from '../guests/core/guest-store.ts';
import { beginEpoch } from '../guests/core/ha-start.ts';
import { loadLocalGuest } from '../guests/guest.ts';
import { lxcDriver } from '../guests/lxc/driver.ts';
import { createLogger } from '../host/log.ts';
import { dataPaths } from '../host/paths.ts';
import { testServices } from '../node/testing/services.ts';
import { createStorageManager } from '../storage/core/configured-storages.ts';
import * as outage from '../storage/hardware/san/outage.ts';
import { checkMigration, startMigration } from './migrate.ts';
import { planReplica } from './replica.ts';
import type { MigrationServices } from './services.ts';
import { migrationStrategies } from './strategies.ts';

// The containers have unusual VMIDs, because the loop devices of the host are matched by file name.
let services: MigrationServices;
let folder: string;

beforeEach(async () => {
  const queues = new Map<string, Promise<unknown>>();
  const withLock = (name: string, work: () => Promise<unknown>) => {
    const result = (queues.get(name) ?? Promise.resolve()).then(work, work);
    queues.set(name, result);
    return result;
  };
  const store = new MemoryStore();
  folder = await mkdtemp(join(tmpdir(), 'ryokan-migrate-'));
  const paths = dataPaths(join(folder, 'data'));
  const text = `dir: nas\n\tpath ${folder}/nas\n\tshared 1\n\ndir: own\n\tpath ${folder}/own\n`;
  await store.commit([], [{ path: 'storage.cfg', text }]);
  services = testServices({
    paths,
    store,
    storage: createStorageManager({ store, paths, node: 'pve1', log: createLogger('test', 'silent') }),
    locks: { with: withLock },
    tasks: { start: async () => 'UPID:migration' },
  });
  await registerGuest(services.store, 'lxc', 'pve1', 7200, 'rootfs: nas:7200/vm-7200-disk-0.raw\n', 'test');
});
afterEach(async () => {
  vi.restoreAllMocks();
  await rm(folder, { recursive: true });
});

test('moves a stopped container without a task', async () => {
  expect(await startMigration(services, { vmid: 7200, target: 'pve2' }, 'test')).toBeUndefined();
  expect(guestOwner(services.store, 7200)?.node).toBe('pve2');
});

test('does not hand over a container whose writes still wait for a path to the SAN', async () => {
  vi.spyOn(outage, 'assertNoQueuedWrites').mockRejectedValue(new Error('queued'));
  await expect(startMigration(services, { vmid: 7200, target: 'pve2' }, 'test')).rejects.toThrow('queued');
  expect(guestOwner(services.store, 7200)?.node).toBe('pve1');
});

test('does not hand over a container that a reboot is starting again', async () => {
  const isRunning = vi.spyOn(lxcDriver.lifecycle, 'isRunning').mockReturnValue(false);
  let launch = () => {};
  const launched = new Promise<void>((resolve) => {
    launch = resolve;
  });
  await beginEpoch(services, 'lxc', 7200);
  const start = services.locks.with('lxc-7200', async () => {
    await launched;
    isRunning.mockReturnValue(true);
  });
  const move = startMigration(services, { vmid: 7200, target: 'pve2' }, 'test');
  launch();
  await Promise.all([start, move]);
  expect(guestOwner(services.store, 7200)?.node).toBe('pve1');
  expect(await move).toBe('UPID:migration');
});

const withUnusedVolume = 'rootfs: nas:7201/vm-7201-disk-0.raw\nunused0: own:7201/vm-7201-disk-0.raw\n';

test.each([
  ['an unused local volume', withUnusedVolume],
  [
    'a local root volume whose replication job has just been removed',
    'rootfs: own:7201/vm-7201-disk-0.raw\n',
  ],
])('uses a task for a container with %s', async (_title, config) => {
  vi.spyOn(services.storage, 'info').mockResolvedValue(partial({}));
  await registerGuest(services.store, 'lxc', 'pve1', 7201, config, 'test');
  expect(await startMigration(services, { vmid: 7201, target: 'pve2' }, 'test')).toBe('UPID:migration');
  expect(guestOwner(services.store, 7201)?.node).toBe('pve1');
});

test('moves a container whose unused volume stayed on another node in a failover', async () => {
  vi.spyOn(services.storage, 'info').mockRejectedValue(new RyokanError('not-found', 'no such volume'));
  await registerGuest(services.store, 'lxc', 'pve1', 7201, withUnusedVolume, 'test');
  expect(await startMigration(services, { vmid: 7201, target: 'pve2' }, 'test')).toBeUndefined();
  expect(guestOwner(services.store, 7201)?.node).toBe('pve2');
});

test('allows the migration of a VM to copy local volumes', async () => {
  const start = vi.spyOn(services.tasks, 'start');
  await registerGuest(services.store, 'qemu', 'pve1', 100, 'unused0: own:100/vm-100-disk-0.raw\n', 'test');
  await startMigration(services, { vmid: 100, target: 'pve2' }, 'test');
  expect(start.mock.calls[0]?.[1]).toMatchObject({ 'with-local-disks': true });
});

test('checks the config of a running container unless the caller skips the check', async () => {
  await registerGuest(services.store, 'lxc', 'pve1', 7201, 'cores: many\n', 'test');
  vi.spyOn(lxcDriver.lifecycle, 'isRunning').mockReturnValue(true);
  const request = { type: 'lxc', vmid: 7201, target: 'pve2', online: false, storages: new Map() } as const;
  await expect(checkMigration(services, request)).rejects.toThrow('cannot read these options: cores');
  await expect(checkMigration(services, { ...request, skipConfigCheck: true })).rejects.toThrow('--restart');
});

test('allows a migration to the target of a job after the volumes have moved to shared storage', async () => {
  const state = { lastSync: 1, volumes: ['own:7200/vm-7200-disk-0.raw'] };
  await services.store.commit(
    [],
    [
      { path: 'replication.cfg', text: 'local: 7200-0\n\ttarget pve2\n\tsource pve1\n' },
      { path: 'replication-state/7200-0.json', text: JSON.stringify(state) },
    ],
  );
  const guest = loadLocalGuest(services, 'lxc', 7200);
  expect(await planReplica(services, migrationStrategies.lxc, guest, 'pve2')).toBeUndefined();
});
