/** Tests that a guest does not inherit the boot tests of an earlier guest with its VMID. */

import { mkdir, writeFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import { backupScreenshot } from '@ryokan/api/methods/backup/backup-verification.ts';
import { partial } from '@ryokan/api/testing/partial.ts';
import { afterEach, beforeEach, expect, test } from 'vitest';
import type { DaemonServices } from '../../api/daemon-services.ts';
import { type Call, HandlerTable } from '../../api/handler-table.ts';
import { backupJobHandlers } from '../../api/handlers/backup/backup-jobs.ts';
import { Testbed } from '../../api/handlers/storage/testing/storage-testbed.ts';
import { guestOwner, registerGuest, usedVmids } from '../../guests/core/guest-store.ts';
import { testTask } from '../../node/testing/services.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { backupState, updateBackupState } from '../core/guest-state.ts';
import { planRun } from '../core/run-plan.ts';
import { withBackup } from '../core/source.ts';
import { backupGuest } from '../take/backup-guest.ts';
import { destinationOf } from '../take/destination/destinations.ts';
import { screenshotPath } from '../vm/boot-tester.ts';
import { bootTest } from './boot-test.ts';
import { testNewest } from './run-tests.ts';

let bed: Testbed;
let volume: string;
const ignore = () => {};
const { signal } = new AbortController();
const task = testTask({
  log: ignore,
  warn: ignore,
  undo: ignore,
  progress: ignore,
  user: 'root@pam',
  signal,
});

beforeEach(async () => {
  bed = await Testbed.make();
  const { datastore } = await bed.services.storage.driver('local');
  const backup = await datastore?.begin({ type: 'ct', vmid: 100, time: 1000 });
  await backup?.addBlob('pct.conf', Buffer.from('hostname: old\n'));
  await backup?.finish();
  volume = `local:backup/${backup?.name}`;
});
afterEach(() => bed.cleanup());

const register = (text: string) => registerGuest(bed.services.store, 'lxc', 'pve1', 100, text, 'test');

test('a test-only job does not test a backup without a uid of an earlier guest', async () => {
  await register('hostname: new\nmeta: ctime=5,uid=aaa\n');
  const results = await testNewest(bed.services, 'all', 'local', [{ type: 'lxc', vmid: 100 }], task);
  expect(results).toMatchObject([{ test: { text: 'no backup' } }]);
});

test.each([
  ['the same guest', 'hostname: old\n', true],
  ['a later guest', 'hostname: new\n', false],
  ['no guest', undefined, false],
])('records the result only for the guest of the backup: the VMID has %s', async (_, config, isRecorded) => {
  if (config) await register(config);
  const markers = { marker: undefined, screenMarker: undefined, script: undefined };
  const options = { volume, vmid: 100, storage: undefined, timeout: 1, ...markers };
  // The backup has no root file system, so the test fails before anything is started.
  await expect(
    withBackup(bed.services.storage, volume, (source) =>
      bootTest(bed.services, { ...options, source }, task),
    ),
  ).rejects.toThrow();
  expect(backupState(bed.services.store, 100).test !== undefined).toBe(isRecorded);
});

test("shows a limited user only the screenshot of the guest's own boot test", async () => {
  const path = screenshotPath(bed.services.paths.root, 100);
  await mkdir(dirname(path));
  await writeFile(path, 'screen');
  const table = new HandlerTable();
  backupJobHandlers(table, bed.services as DaemonServices);
  const entry = table.get(backupScreenshot.id);
  if (entry?.kind !== 'call') throw new Error('no handler');
  const get = (isAdmin: boolean) => entry.handle({ vmid: 100 }, partial<Call>({ can: () => isAdmin }));
  const record = (from: number, to: number) => {
    const now = Math.floor(Date.now() / 1000);
    return updateBackupState(bed.services.store, 100, { test: { time: now + from }, testEnd: now + to });
  };
  expect(await get(true)).toHaveProperty('screenshot');
  expect(await get(false)).toEqual({});
  await record(-60, 60);
  expect(await get(false)).toHaveProperty('screenshot');
  await record(-120, -60);
  expect(await get(false)).toEqual({});
  await record(60, 120);
  expect(await get(false)).toEqual({});
});

test('a failed boot test keeps its VMID while it has undo steps for it', async () => {
  const claimed: number[] = [];
  const undo: TaskContext['undo'] = (name, args) => {
    if (name === 'guest.remove-claim') claimed.push(Number(args?.vmid));
  };
  const markers = { marker: undefined, screenMarker: undefined, script: undefined };
  const options = { volume, vmid: 100, storage: undefined, timeout: 1, ...markers };
  await expect(
    withBackup(bed.services.storage, volume, (source) =>
      bootTest(bed.services, { ...options, source }, { ...task, undo }),
    ),
  ).rejects.toThrow();
  expect(claimed.map((vmid) => guestOwner(bed.services.store, vmid)?.type)).toEqual(['lxc']);
});

test('does not give the temporary guest a VMID on which a user has permissions', async () => {
  const text = 'user:eve@pve:1:0::::::\nacl:1:/vms/100:eve@pve:PVEVMAdmin:\n';
  await bed.services.store.commit([], [{ path: 'user.cfg', text }]);
  const markers = { marker: undefined, screenMarker: undefined, script: undefined };
  const options = { volume, vmid: 100, storage: undefined, timeout: 1, ...markers };
  await expect(
    withBackup(bed.services.storage, volume, (source) =>
      bootTest(bed.services, { ...options, source }, task),
    ),
  ).rejects.toThrow();
  expect([...usedVmids(bed.services.store)]).toEqual([101]);
});

test('boot tests and the limit of remove=0 ignore the backups of a guest that a restore replaced', async () => {
  const { services } = bed;
  const { store } = services;
  await register(`hostname: new\nmeta: rtime=${Date.now()},uid=aaa\n`);
  // The VMID was claimed well before the backup.
  const history = store.history.bind(store);
  store.history = async (...args) => (await history(...args)).map((change) => ({ ...change, time: 1 }));
  const guest = { type: 'lxc', vmid: 100 } as const;
  expect(await testNewest(services, 'all', 'local', [guest], task)).toMatchObject([
    { test: { text: 'no backup' } },
  ]);

  const markers = { marker: undefined, screenMarker: undefined, script: undefined };
  const options = { volume, vmid: 100, storage: undefined, timeout: 1, ...markers };
  await expect(
    withBackup(services.storage, volume, (source) => bootTest(services, { ...options, source }, task)),
  ).rejects.toThrow();
  expect(backupState(store, 100).test).toBeUndefined();

  const settings = planRun({ storage: 'local', remove: false, 'prune-backups': 'keep-last=1' }, {}).settings(
    services.storage,
  );
  const destination = destinationOf(services, settings);
  const hook = () => Promise.reject(new Error('the backup has started'));
  await expect(backupGuest(services, guest, { settings, destination, hook }, task)).rejects.toThrow(
    'has started',
  );
});
