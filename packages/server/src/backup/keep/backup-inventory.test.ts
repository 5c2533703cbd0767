import { expect, onTestFinished, test, vi } from 'vitest';
import { MemoryStore } from '../../config-store/memory-store.ts';
import { registerGuest } from '../../guests/core/guest-store.ts';
import { testServices } from '../../node/testing/services.ts';
import { backupsCheck } from '../check/health/backups.ts';
import { CachedBackupStates } from '../check/protection/cached-states.ts';
import { lastGoodTime, updateBackupState } from '../core/guest-state.ts';
import { BackupInventory } from './backup-inventory.ts';

test('does not report a backup as missing from a listing that began before it was made', async () => {
  const store = new MemoryStore();
  await store.commit([], [{ path: 'vmlist/100', text: 'qemu pve1\n' }]);
  let finishListing = (_volumes: []) => {};
  const listing = new Promise<[]>((resolve) => {
    finishListing = resolve;
  });
  const inventory = new BackupInventory(
    testServices({
      store,
      storage: { list: () => listing },
      paths: { root: '/data', storage: '/data/storage' },
    }),
  );
  const stateOf = async () => (await inventory.statesOf([100], new AbortController().signal)).get(100);
  const early = stateOf();
  const backup = { time: 1, volume: 'local:backup/a' };
  await updateBackupState(store, 100, { backup });
  const late = stateOf();
  finishListing([]);
  expect(await Promise.all([early, late])).toMatchObject([{ backup }, { backup }]);
  expect(await stateOf()).toEqual({ lack: 'backup-missing' });
});

test('queries the configuration less than once per guest for a report on all guests', async () => {
  const store = new MemoryStore();
  const vmids = Array.from({ length: 1000 }, (_, index) => 100 + index);
  for (const vmid of vmids) await store.commit([], [{ path: `vmlist/${vmid}`, text: 'qemu pve1\n' }]);
  const paths = { root: '/data', storage: '/data/storage' };
  const inventory = new BackupInventory(testServices({ store, storage: { list: async () => [] }, paths }));
  const get = vi.spyOn(store, 'get');
  const states = await inventory.statesOf(vmids, new AbortController().signal);
  expect([...states.keys()]).toEqual(vmids);
  expect(get.mock.calls.length).toBeLessThan(vmids.length);
});

test.each([
  ['0', { lack: 'backup-missing' }, undefined],
  ['1', { lack: 'backup-unreadable' }, 1],
])(
  'treats backups as gone only if their storage can be listed (disable %s)',
  async (disable, state, lastGood) => {
    const store = new MemoryStore();
    const text = `dir: usb\n\tpath /mnt/usb\n\tcontent backup\n\tdisable ${disable}\n`;
    await store.commit(
      [],
      [
        { path: 'vmlist/100', text: 'qemu pve1\n' },
        { path: 'storage.cfg', text },
      ],
    );
    const inventory = new BackupInventory(
      testServices({
        store,
        storage: { list: async () => [] },
        paths: { root: '/data', storage: '/data/storage' },
      }),
    );
    const stateOf = async () => (await inventory.statesOf([100], new AbortController().signal)).get(100);
    await updateBackupState(store, 100, { backup: { time: 1, volume: 'usb:backup/a' } });
    expect(await stateOf()).toEqual(state);
    await updateBackupState(store, 100, { backup: { time: 2, problem: 'full' } });
    expect((await stateOf())?.lastGood).toBe(lastGood);
  },
);

test('drops the backup time of the metrics once the backups are gone, until the next backup', async () => {
  const store = new MemoryStore();
  await store.commit([], [{ path: 'vmlist/100', text: 'qemu pve1\n' }]);
  let lack: 'backup-missing' | 'backup-unreadable' = 'backup-unreadable';
  const cache = new CachedBackupStates(store, { statesOf: async () => new Map([[100, { lack }]]) });
  await updateBackupState(store, 100, { backup: { time: 1, volume: 'local:backup/a' } });
  await cache.refreshIfDue(0);
  expect(lastGoodTime(cache.of(100))).toBe(1);
  lack = 'backup-missing';
  await cache.refreshIfDue(600_000);
  expect(lastGoodTime(cache.of(100))).toBeUndefined();
  await updateBackupState(store, 100, { backup: { time: 2, volume: 'local:backup/b' } });
  expect(lastGoodTime(cache.of(100))).toBe(2);
});

test('counts a backup that is not on record for the metrics, as after an import', async () => {
  const store = new MemoryStore();
  await store.commit([], [{ path: 'vmlist/100', text: 'qemu pve1\n' }]);
  const backup = { time: 7, volume: 'local:backup/a' };
  const cache = new CachedBackupStates(store, { statesOf: async () => new Map([[100, { backup }]]) });
  await cache.refreshIfDue(0);
  expect(lastGoodTime(cache.of(100))).toBe(7);
});

const hour = 3600;
const now = new Date(2027, 0, 4, 0, 10).getTime() / 1000;

/** Guest 100 has a daily job, whose last successful run was `now`. The listing has one backup per entry. */
async function withBackups(backups: readonly { ctime: number; verified?: 'ok' | 'failed' }[]) {
  vi.useFakeTimers({ toFake: ['Date'], now: (now - 1000 * hour) * 1000 });
  onTestFinished(() => void vi.useRealTimers());
  const store = new MemoryStore();
  await registerGuest(store, 'qemu', 'pve1', 100, '', 'test');
  const text = 'vzdump: job\n\tschedule daily\n\tall 1\n\tstorage local\n';
  await store.commit([], [{ path: 'jobs.cfg', text }]);
  vi.setSystemTime((now + hour) * 1000);
  const volumeOf = (ctime: number) => `local:backup/vzdump-qemu-100-${ctime}.vma`;
  await updateBackupState(store, 100, {
    backup: { time: now, volume: volumeOf(now) },
    destinations: { local: { storedAt: now } },
  });
  const list = async () =>
    backups.map((backup) => ({ volid: volumeOf(backup.ctime), vmid: 100, size: 1, ...backup }));
  const inventory = new BackupInventory(
    testServices({ store, storage: { list }, paths: { root: '/data', storage: '/data/storage' } }),
  );
  const guests = () => [{ vmid: 100, node: 'pve1', template: false, rtime: 0 }];
  const findings = async () => backupsCheck(store, guests, inventory).run();
  return { store, inventory, findings };
}

test.each([
  ['warns if the newest backup is damaged', now, ['warning']],
  ['does not warn if only an earlier backup is damaged', now - 24 * hour, []],
])('%s', async (_title, damaged, expected) => {
  const { findings } = await withBackups(
    [now, now - 24 * hour].map((ctime) => ({
      ctime,
      ...(ctime === damaged ? { verified: 'failed' as const } : {}),
    })),
  );
  expect(await findings()).toMatchObject(
    expected.map((severity) => ({ severity, text: expect.stringContaining('damaged') })),
  );
});

test.each([
  ['is intact', [{ ctime: now }], now, 'warning'],
  ['is damaged', [{ ctime: now, verified: 'failed' as const }], now - 720 * hour, 'danger'],
  ['was deleted', [], now - 720 * hour, 'danger'],
])('dates the last good backup after a failed run if the previous backup %s', async (...row) => {
  const [, previous, lastGood, severity] = row;
  const { store, inventory, findings } = await withBackups([...previous, { ctime: now - 720 * hour }]);
  await updateBackupState(store, 100, { backup: { time: now + 60, problem: 'full' } });
  const cache = new CachedBackupStates(store, inventory);
  await cache.refreshIfDue(0);
  expect(lastGoodTime(cache.of(100))).toBe(lastGood);
  expect(await findings()).toMatchObject([{ id: 'backup-100', severity }]);
});

test('reports a new backup to an urgent check without waiting for a slow storage', async () => {
  const store = new MemoryStore();
  await registerGuest(store, 'qemu', 'pve1', 100, '', 'test');
  const text = 'vzdump: job\n\tschedule daily\n\tall 1\n\tstorage local\n';
  await store.commit([], [{ path: 'jobs.cfg', text }]);
  const list = vi.fn(async (): Promise<[]> => []);
  const inventory = new BackupInventory(
    testServices({ store, storage: { list }, paths: { root: '/data', storage: '/data/storage' } }),
  );
  const check = backupsCheck(
    store,
    () => [{ vmid: 100, node: 'pve1', template: false, rtime: 0 }],
    inventory,
  );
  expect(await check.run()).toMatchObject([{ id: 'backup-100' }]);
  await updateBackupState(store, 100, {
    backup: { time: Math.floor(Date.now() / 1000), volume: 'local:backup/a' },
  });
  list.mockReturnValue(new Promise(() => {}));
  expect(await check.run({ isUrgent: true })).toEqual([]);
});
