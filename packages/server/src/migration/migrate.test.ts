/**
 * HA moves a container on shared storage without a task. The container must not end up running on both nodes.
 *
 * @module-tag safety
 */
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { MemoryStore } from '../config-store/memory-store.ts';
import { guestOwner, registerGuest } from '../guests/core/guest-store.ts';
import { beginEpoch } from '../guests/core/ha-start.ts';
import { lxcDriver } from '../guests/lxc/driver.ts';
import { dataPaths } from '../host/paths.ts';
import { startMigration } from './migrate.ts';
import type { MigrationServices } from './services.ts';

let services: MigrationServices;

beforeEach(async () => {
  const queues = new Map<string, Promise<unknown>>();
  const withLock = (name: string, work: () => Promise<unknown>) => {
    const result = (queues.get(name) ?? Promise.resolve()).then(work, work);
    queues.set(name, result);
    return result;
  };
  services = {
    paths: dataPaths('/nonexistent'),
    store: new MemoryStore(),
    settings: { node: 'pve1' },
    locks: { with: withLock },
    tasks: { start: async () => 'UPID:migration' },
  } as never;
  await registerGuest(services.store, 'lxc', 'pve1', 200, 'rootfs: nas:200/vm-200-disk-0.raw\n', 'test');
});
afterEach(() => vi.restoreAllMocks());

test('moves a stopped container without a task', async () => {
  expect(await startMigration(services, { vmid: 200, target: 'pve2' }, 'test')).toBeUndefined();
  expect(guestOwner(services.store, 200)?.node).toBe('pve2');
});

test('does not hand over a container that a reboot is starting again', async () => {
  const isRunning = vi.spyOn(lxcDriver.lifecycle, 'isRunning').mockReturnValue(false);
  let launch = () => {};
  const launched = new Promise<void>((resolve) => {
    launch = resolve;
  });
  await beginEpoch(services, 'lxc', 200);
  const start = services.locks.with('lxc-200', async () => {
    await launched;
    isRunning.mockReturnValue(true);
  });
  const move = startMigration(services, { vmid: 200, target: 'pve2' }, 'test');
  launch();
  await Promise.all([start, move]);
  expect(guestOwner(services.store, 200)?.node).toBe('pve1');
  expect(await move).toBe('UPID:migration');
});
