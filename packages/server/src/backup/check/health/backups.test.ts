import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { MemoryStore } from '../../../config-store/memory-store.ts';
import { registerGuest } from '../../../guests/core/guest-store.ts';
import { testServices } from '../../../node/testing/services.ts';
import { backupState, lastGoodTime, timesOf, updateBackupState } from '../../core/guest-state.ts';
import { BackupInventory, type CheckedBackupState } from '../../keep/backup-inventory.ts';
import { dueBackups, recordFailedRun } from '../../take/job-runs/unfinished-runs.ts';
import { CachedBackupStates } from '../protection/cached-states.ts';
import { findingsOf, protectionOf } from '../protection/protection.ts';
import { BackupSchedule } from '../protection/schedule.ts';
import { backupsCheck } from './backups.ts';
import { bootTestsCheck } from './boot-tests.ts';

const hour = 3600;
/** Shortly after a run of a daily job. */
const start = new Date(2027, 0, 4, 0, 10).getTime() / 1000;
const good = { backup: { time: start, volume: 'nas:backup/a' } };
const guests = () => [100, 101].map((vmid) => ({ vmid, node: 'pve1', template: false, rtime: start * 1000 }));

/** Returns the change after a backup or copy to `storage`. A success has the present time. */
const resultOn = (storage: string, problem?: string) => ({
  destinations: {
    [storage]: problem
      ? { failure: { time: start, problem } }
      : { failure: undefined, storedAt: Date.now() / 1000 },
  },
});

beforeEach(() => void vi.useFakeTimers({ toFake: ['Date'], now: start * 1000 }));
afterEach(() => void vi.useRealTimers());

async function setUp(job: string) {
  const store = new MemoryStore();
  await store.commit([], [{ path: 'jobs.cfg', text: `vzdump: job\n\t${job.replaceAll('; ', '\n\t')}\n` }]);
  const statesOf = async (vmids: readonly number[]) =>
    new Map(vmids.map((vmid) => [vmid, backupState(store, vmid)]));
  const after = async (hours: number) => {
    const found = await backupsCheck(store, guests, { statesOf }, () => (start + hours * hour) * 1000).run();
    return found.map(({ severity, id }) => `${severity} ${id}`);
  };
  return { store, after };
}

const protections = (store: MemoryStore, states: ReadonlyMap<number, CheckedBackupState>) =>
  new Map(
    guests().map((guest) => [
      guest.vmid,
      protectionOf(guest, states.get(guest.vmid) ?? {}, new BackupSchedule(store, start * 1000)),
    ]),
  );

test('measures the age of a backup against the schedule of its job', async () => {
  const { store, after } = await setUp('schedule daily; all 1');
  await updateBackupState(store, 100, good);
  expect(await after(25)).toEqual(['info backup-101']);
  expect(await after(31)).toEqual(['warning backup-100', 'warning backup-101']);
  expect(await after(55)).toEqual(['danger backup-100', 'warning backup-101']);
  const weekly = await setUp('schedule sun 01:00; vmid 100');
  await updateBackupState(weekly.store, 100, good);
  expect(await weekly.after(55)).toEqual(['info backups-no-job']);
});

test.each([
  ['storage nas', true],
  ['storage local; copy-to nas', true],
  ['storage nas; script /root/enable-nas', false],
])('with %s, warns of the disabled storage before the next run: %s', async (options, warns) => {
  const { store, after } = await setUp(`schedule daily; all 1; ${options}`);
  await store.commit(
    [],
    [{ path: 'storage.cfg', text: 'dir: nas\n\tcontent backup\n\tpath /mnt/nas\n\tdisable\n' }],
  );
  expect((await after(1)).includes('warning backups-storage-disabled-nas')).toBe(warns);
});

test.each([
  ['pve2', true],
  ['pve1,pve2', false],
])('with the storage on %s, warns that the node of a guest lacks it: %s', async (nodes, warns) => {
  const { store, after } = await setUp('schedule daily; all 1; storage nas');
  await store.commit(
    [],
    [{ path: 'storage.cfg', text: `dir: nas\n\tcontent backup\n\tpath /mnt/nas\n\tnodes ${nodes}\n` }],
  );
  expect((await after(1)).includes('warning backups-storage-restricted-nas')).toBe(warns);
});

test.each([
  ['dir: other\n\tpath /mnt/other\n', true],
  ['dir: nas\n\tpath /mnt/nas\n\tcontent iso\n', true],
  ['dir: nas\n\tpath /mnt/nas\n\tcontent iso,backup\n', false],
])('with the storages %j, warns that the job cannot use its storage: %s', async (text, warns) => {
  const { store, after } = await setUp('schedule daily; all 1; storage nas');
  await store.commit([], [{ path: 'storage.cfg', text }]);
  expect((await after(1)).includes('warning backups-storage-unusable-nas')).toBe(warns);
});

test('has new inputs after a backup and after a change of a job', async () => {
  const { store } = await setUp('schedule daily; vmid 100');
  const check = backupsCheck(store, guests, { statesOf: async () => new Map() });
  const seen = [check.inputs?.(), check.inputs?.()];
  await updateBackupState(store, 100, good);
  seen.push(check.inputs?.());
  await store.commit([], [{ path: 'jobs.cfg', text: 'vzdump: job\n\tschedule daily\n\tvmid 101\n' }]);
  seen.push(check.inputs?.());
  expect(new Set(seen).size).toBe(3);
});

test('has new inputs once the removal of a backup has ended, but not after other tasks', async () => {
  const { store } = await setUp('schedule daily; vmid 100');
  const inputsAfter = (type: string, end: { endtime?: number }) =>
    backupsCheck(store, guests, { statesOf: async () => new Map() }, Date.now, () => [
      { upid: 'UPID:1', type, ...end },
    ]).inputs?.();
  expect(inputsAfter('qmstart', { endtime: 1 })).toBe(inputsAfter('imgdel', {}));
  expect(inputsAfter('imgdel', { endtime: 1 })).not.toBe(inputsAfter('imgdel', {}));
});

test('keeps the time of the last good backup through failed ones', async () => {
  const { store, after } = await setUp('schedule daily; vmid 100,101');
  await updateBackupState(store, 100, good);
  for (const vmid of [100, 100, 101])
    await updateBackupState(store, vmid, { backup: { time: start + 1, problem: 'full' } });
  expect(timesOf(backupState(store, 100))).toMatchObject({ lastGood: start, lastAttemptFailed: true });
  expect(await after(1)).toEqual(['warning backup-100', 'danger backup-101']);
  await updateBackupState(store, 100, { backup: undefined });
  expect(timesOf(backupState(store, 100)).lastGood).toBeUndefined();
});

test.each([
  ['enabled 0', 'warning backups-no-job'],
  ['test-only 1', 'warning backups-no-job'],
  ['dumpdir /srv', 'unknown backups-untracked'],
])('does not count a job with %s as proof of backups', async (option, expected) => {
  const { after } = await setUp(`schedule daily; all 1; ${option}`);
  expect(await after(100)).toEqual([expected]);
});

test.each([
  ['node pve2; vmid 100', true],
  ['node pve1; vmid 100', false],
  ['node pve2; all 1', false],
])('warns of a named guest that has left the node of a job with %s: %s', async (option, warns) => {
  const { after } = await setUp(`schedule daily; ${option}`);
  expect((await after(1)).includes('warning backups-no-job-on-node')).toBe(warns);
});

test('warns of a backup that is dated in the future, and does not call it up to date', async () => {
  const { store, after } = await setUp('schedule daily; all 1');
  const future = { backup: { ...good.backup, time: start + 1000 * hour } };
  await updateBackupState(store, 100, future);
  await updateBackupState(store, 101, { backup: { ...good.backup, time: start + 2 * hour } });
  expect(await after(1)).toEqual(['warning backup-100']);
  const outlooks = protections(store, new Map([[100, future]]));
  expect(outlooks.get(100)?.isUpToDate).toBe(false);
});

test('names a storage whose newest backup is dated in the future', async () => {
  const { store } = await setUp('schedule daily; all 1; storage nas; copy-to far');
  const states = new Map([
    [100, { ...good, listed: { nas: { newest: start }, far: { newest: start + 1000 * hour } } }],
  ]);
  expect(protections(store, states).get(100)).toMatchObject({
    isUpToDate: false,
    destinations: [
      { storage: 'nas', problem: undefined },
      { storage: 'far', problem: 'misdated' },
    ],
  });
});

test('does not measure the age of a backup against a job that writes to a dumpdir', async () => {
  const { store, after } = await setUp('schedule sun 01:00; all 1');
  const text = `${store.get('jobs.cfg')?.text}\nvzdump: usb\n\tschedule daily\n\tall 1\n\tdumpdir /mnt/usb\n`;
  await store.commit([], [{ path: 'jobs.cfg', text }]);
  for (const vmid of [100, 101]) await updateBackupState(store, vmid, good);
  expect(await after(55)).toEqual([]);
  expect(await after(160)).toEqual(['warning backup-100', 'warning backup-101']);
});

test('does not count a job whose schedule has no next run', async () => {
  const { store, after } = await setUp('schedule 2027-01-04; all 1');
  for (const vmid of [100, 101]) await updateBackupState(store, vmid, good);
  expect(await after(1000)).toEqual(['warning backups-no-job']);
});

test.each([
  ['storage far', ['warning backup-100']],
  ['storage nas; copy-to far', ['warning backup-100']],
  ['storage nas', []],
])(
  'a later backup to another storage does not hide a failure for a job with %s',
  async (option, expected) => {
    const { store, after } = await setUp(`schedule daily; all 1; ${option}`);
    await store.commit([], [{ path: 'vmlist/100', text: 'qemu pve1\n' }]);
    for (const vmid of [100, 101]) await updateBackupState(store, vmid, good);
    await recordFailedRun(testServices({ store }), { vmids: [100], since: start, storage: 'far' }, 'full');
    await updateBackupState(store, 100, { ...good, ...resultOn('nas') });
    expect(await after(1)).toEqual(expected);
    await updateBackupState(store, 100, resultOn('far'));
    expect(await after(1)).toEqual([]);
  },
);

test('a backup to another storage does not hide the failure of a job that uses the default storage', async () => {
  const { store, after } = await setUp('schedule daily; vmid 100,101');
  await store.commit([], [{ path: 'vmlist/100', text: 'qemu pve1\n' }]);
  await recordFailedRun(testServices({ store }), dueBackups({}, [{ vmid: 100 }]), 'full');
  for (const vmid of [100, 101]) await updateBackupState(store, vmid, good);
  expect(await after(1)).toEqual(['warning backup-100']);
  await updateBackupState(store, 100, resultOn('local'));
  expect(await after(1)).toEqual([]);
});

test('a boot test of an older backup does not hide that a newer one has failed its test', async () => {
  const store = new MemoryStore();
  const check = bootTestsCheck(store, guests, () => start * 1000);
  const afterTest = async (volume: string, problem?: string) => {
    await updateBackupState(store, 100, { test: { time: start, volume, ...(problem ? { problem } : {}) } });
    return [(await check.run()).map(({ id }) => id), timesOf(backupState(store, 100)).lastGoodTest];
  };
  const ofDay = (day: number) => `nas:backup/vm/100/2026-12-${day}T01:00:00Z`;
  const failed = [['boot-test-100'], undefined];
  expect(await afterTest(ofDay(20), 'no login prompt')).toEqual(failed);
  expect(await afterTest(ofDay(19))).toEqual(failed);
  expect(await afterTest('nas:backup/vzdump-qemu-100-2026_12_10-01_00_00.vma.zst')).toEqual(failed);
  expect(findingsOf(backupState(store, 100), undefined)).toContain('test-failed');
  expect(await afterTest(ofDay(21))).toEqual([[], start]);
  expect(await afterTest(ofDay(19))).toEqual([[], start]);
});

test('reports boot tests that failed, are old or never ran', async () => {
  const store = new MemoryStore();
  const after = async (days: number) => {
    const found = await bootTestsCheck(store, guests, () => (start + days * 24 * hour) * 1000).run();
    return found.map(({ severity, id }) => `${severity} ${id}`);
  };
  await updateBackupState(store, 100, { ...good, test: { time: start } });
  await updateBackupState(store, 101, good);
  expect(await after(1)).toEqual(['info boot-tests-never']);
  await updateBackupState(store, 101, { test: { time: start, problem: 'no login prompt' } });
  expect(await after(91)).toEqual(['info boot-test-100', 'warning boot-test-101']);
});

test('warns if a job backs up none of the disks of a guest', async () => {
  const { store, after } = await setUp('schedule daily; all 1');
  for (const vmid of [100, 101]) await updateBackupState(store, vmid, good);
  const register = (vmid: number, config: string) =>
    registerGuest(store, 'qemu', 'pve1', vmid, config, 'test');
  await register(100, 'scsi0: local:100/vm-100-disk-0.raw\nscsi1: local:100/vm-100-disk-1.raw,backup=0\n');
  expect(await after(1)).not.toContain('warning backups-no-disk');
  await register(101, 'scsi0: local:101/vm-101-disk-0.raw,backup=0\n');
  expect(await after(1)).toContain('warning backups-no-disk');
});

test.each([
  ['scsi0: local:100/vm-100-disk-0.raw,backup=0\n', true],
  ['scsi0: local:100/vm-100-disk-0.raw\n', false],
  ['', false],
])('does not count the EFI and TPM volumes as disks next to %j', async (disk, warns) => {
  const { store, after } = await setUp('schedule daily; all 1');
  const firmware = 'efidisk0: local:100/vm-100-disk-1.raw\ntpmstate0: local:100/vm-100-disk-2.raw\n';
  await registerGuest(store, 'qemu', 'pve1', 100, `${firmware}${disk}`, 'test');
  expect((await after(1)).includes('warning backups-no-disk')).toBe(warns);
});

test('uses the default storage of the node that made the backup', async () => {
  const { store, after } = await setUp('schedule daily; all 1');
  const record = (storage: string, nodeDefault: string, problem?: string) =>
    updateBackupState(store, 100, {
      ...resultOn(storage, problem),
      ...(nodeDefault ? { defaultStorage: nodeDefault } : {}),
    });
  for (const vmid of [100, 101]) await updateBackupState(store, vmid, good);
  await record('far', 'far', 'full');
  await record('nas', 'far');
  expect(await after(1)).toEqual(['warning backup-100']);
  await record('nas', 'nas');
  expect(await after(1)).toEqual([]);
});

test.each([
  ['has a current backup', 'copy-to far', [start], undefined],
  ['is empty', 'copy-to far', [], 'no longer has a usable backup'],
  ['has only an old backup', 'copy-to far', [start - 72 * hour], 'is overdue'],
  ['cannot be listed', 'copy-to far', undefined, 'cannot be listed'],
  ['is empty, but no job uses it', 'enabled 1', [], undefined],
])('checks a second storage that %s', async (_title, option, times, expected) => {
  const { store } = await setUp(`schedule daily; vmid 100; storage nas; ${option}`);
  const text = ['nas', 'far']
    .map((name) => `dir: ${name}\n\tpath /mnt/${name}\n\tcontent backup\n`)
    .join('\n');
  await store.commit(
    [],
    [
      { path: 'vmlist/100', text: 'qemu pve1\n' },
      { path: 'storage.cfg', text },
    ],
  );
  await updateBackupState(store, 100, { ...good, ...resultOn('far') });
  const list = async (storage: string) => {
    const listed = storage === 'far' ? times : [start];
    if (!listed) throw new Error('offline');
    return listed.map((ctime) => ({
      volid: `${storage}:backup/a`,
      name: 'backup/a',
      vmid: 100,
      size: 1,
      ctime,
    }));
  };
  const inventory = new BackupInventory(
    testServices({ store, storage: { list }, paths: { root: '/data', storage: '/data/storage' } }),
  );
  const found = await backupsCheck(
    store,
    () => guests().slice(0, 1),
    inventory,
    () => (start + hour) * 1000,
  ).run();
  expect(found.map(({ text }) => text)).toEqual(expected ? [expect.stringContaining(expected)] : []);
});

test.each([
  ['storage nas', {}, true],
  ['storage nas; enabled 0', {}, false],
  ['dumpdir /mnt/usb', {}, false],
  ['storage nas; copy-to offsite', resultOn('offsite', 'timeout'), false],
  ['storage nas', resultOn('offsite', 'timeout'), true],
])('with the job %j and the state %j, a recent backup is up to date: %s', async (job, more, expected) => {
  const { store } = await setUp(`schedule daily; all 1; ${job}`);
  const outlooks = protections(store, new Map([[100, { ...good, ...more }]]));
  expect([outlooks.get(100)?.isUpToDate, outlooks.get(101)?.isUpToDate]).toEqual([expected, false]);
});

test.each([
  [{ verified: 'failed' as const }, 'danger', undefined],
  [{ size: 0 }, 'danger', undefined],
  [{ unreadable: 'no answer' }, 'unknown', start],
])('reports an only backup with %j as %s, and in the metrics as %s', async (fault, severity, lastGood) => {
  const { store } = await setUp('schedule daily; vmid 100');
  await store.commit([], [{ path: 'vmlist/100', text: 'qemu pve1\n' }]);
  const volid = 'local:backup/a';
  await updateBackupState(store, 100, { backup: { time: start, volume: volid } });
  const inventory = new BackupInventory(
    testServices({
      store,
      storage: { list: async () => [{ volid, vmid: 100, size: 1, ctime: start, ...fault }] },
      paths: { root: '/data', storage: '/data/storage' },
      settings: { node: 'pve1' },
    }),
  );
  const found = await backupsCheck(store, guests, inventory, () => start * 1000).run();
  expect(found.find(({ id }) => id === 'backup-100')?.severity).toBe(severity);
  const cache = new CachedBackupStates(store, inventory);
  await cache.refreshIfDue(0);
  expect(lastGoodTime(cache.of(100))).toBe(lastGood);
});

test.each([
  [',backup=0', ['scsi0'], ['info backups-missing-disks']],
  ['', ['scsi0'], ['info backups-missing-disks']],
  ['', ['scsi0', 'scsi1'], []],
])('checks the disk scsi1 with options %j against a last backup of %j', async (options, keys, expected) => {
  const { store, after } = await setUp('schedule daily; all 1');
  const config = `scsi0: local:100/vm-100-disk-0.raw\nscsi1: local:100/vm-100-disk-1.raw${options}\n`;
  await registerGuest(store, 'qemu', 'pve1', 100, config, 'test');
  await updateBackupState(store, 100, { ...good, included: { volume: good.backup.volume, keys } });
  await updateBackupState(store, 101, good);
  expect(await after(1)).toEqual(expected);
});

test("warns of a job whose storage has only its type's default content", async () => {
  const { store, after } = await setUp('schedule daily; all 1; storage nas');
  await store.commit([], [{ path: 'storage.cfg', text: 'dir: nas\n\tpath /mnt/nas\n' }]);
  expect(await after(1)).toContain('warning backups-storage-unusable-nas');
});
