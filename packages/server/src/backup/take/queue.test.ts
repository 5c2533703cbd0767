/** Tests concurrent backups and migrations of the same guest, using the real locks. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { MemoryStore } from '../../config-store/memory-store.ts';
import { guestLock } from '../../guests/core/guest-lock.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import {
  type GuestType,
  guestOwner,
  readGuest,
  registerGuest,
  updateGuestConfigFile,
  withoutConfigLock,
} from '../../guests/core/guest-store.ts';
import { handOver } from '../../guests/core/ownership.ts';
import { lockForMigration } from '../../migration/handover.ts';
import { testServices, testTask } from '../../node/testing/services.ts';
import { NodeDb } from '../../tasks/node-db.ts';
import { NodeLocks } from '../../tasks/node-locks.ts';
import { whileLocked } from './guest-lock.ts';
import { dequeueGuests, isMigratedOrMigrating } from './queue.ts';

let folder: string;
let db: NodeDb;
let services: GuestServices;
const lines: string[] = [];
const task = testTask({ log: (line: unknown) => void lines.push(String(line)) });

beforeEach(async () => {
  folder = mkdtempSync(join(tmpdir(), 'ryokan-turns-'));
  db = new NodeDb(join(folder, 'node.db'));
  const store = new MemoryStore();
  const settings = { node: 'pve1' };
  services = testServices({ store, settings, locks: new NodeLocks(db, () => 'test') });
  await registerGuest(store, 'qemu', 'pve1', 100, 'memory: 64\n', 'test');
  await registerGuest(store, 'lxc', 'pve1', 101, 'memory: 64\n', 'test');
  lines.length = 0;
});
afterEach(() => {
  db.close();
  rmSync(folder, { recursive: true });
});

const completeMigration = (type: GuestType, vmid: number) =>
  handOver(services.store, { type, vmid, from: 'pve1', to: 'pve2' }, 'test', withoutConfigLock);

describe.each([
  ['qemu', 100, 'VM'],
  ['lxc', 101, 'CT'],
] as const)('%s guest', (type, vmid, label) => {
  test('cannot be migrated during a backup and is unlocked afterward', async () => {
    await whileLocked(services, { type, vmid }, 0, task, async () => {
      const migration = async () => lockForMigration(services, type, vmid, 'test');
      await expect(migration()).rejects.toThrow(`${label} is locked (backup)`);
    });
    expect(readGuest(services.store, type, 'pve1', vmid).file.properties.lock).toBeUndefined();
  });

  test('cannot be backed up during a migration', async () => {
    await lockForMigration(services, type, vmid, 'test');
    const backup = whileLocked(services, { type, vmid }, 0, task, () =>
      Promise.reject(new Error('not reached')),
    );
    await expect(backup).rejects.toThrow(`${label} is locked (migrate)`);
    expect(isMigratedOrMigrating(services, vmid)).toBe(true);
  });
});

test('waits for another task on the guest until the lock timeout expires', async () => {
  const guest = { type: 'qemu', vmid: 100 } as const;
  let end = () => {};
  const other = guestLock(services, 'qemu', 100, task, () => new Promise<void>((resolve) => (end = resolve)));
  await vi.waitFor(() => expect(services.locks.holder('qemu-100')).toBe('test'));
  await expect(whileLocked(services, guest, 0, task, async () => {})).rejects.toThrow(
    "can't lock 'qemu-100'",
  );
  const backup = whileLocked(services, guest, 60_000, task, async () => 'made');
  end();
  await other;
  expect(await backup).toBe('made');
  expect(lines.at(-1)).toBe('waiting for another task of the guest to end (test)');
});

test('queues a migrating guest last and waits for its migration to finish', async () => {
  await lockForMigration(services, 'qemu', 100, 'test');
  const guests = [
    { type: 'qemu', vmid: 100 },
    { type: 'lxc', vmid: 101 },
  ] as const;
  const turns = dequeueGuests(services, [...guests], 60_000, task);
  expect((await turns.next()).value).toBe(guests[1]);
  const last = turns.next();
  await completeMigration('qemu', 100);
  expect((await last).value).toBe(guests[0]);
  expect(guestOwner(services.store, 100)?.node).toBe('pve2');
  expect(lines).toEqual([expect.stringContaining('guest 100 is being migrated')]);
  expect((await turns.next()).done).toBe(true);
});

test('stops waiting for a migration when it times out or is canceled', async () => {
  const nextGuest = (timeoutMs: number) =>
    dequeueGuests(services, [{ type: 'qemu', vmid: 100 }], timeoutMs, task).next();
  await lockForMigration(services, 'qemu', 100, 'test');
  expect((await nextGuest(0)).value?.vmid).toBe(100);
  const turn = nextGuest(60_000);
  await updateGuestConfigFile(services, 100, 'test', withoutConfigLock);
  expect((await turn).value?.vmid).toBe(100);
  expect(isMigratedOrMigrating(services, 100)).toBe(false);
});
