import { expect, test } from 'vitest';
import { MemoryStore } from '../../../config-store/memory-store.ts';
import { registerGuest } from '../../../guests/core/guest-store.ts';
import { testServices } from '../../../node/testing/services.ts';
import { updateBackupState } from '../../core/guest-state.ts';
import { BackupInventory } from '../../keep/backup-inventory.ts';
import { protectionOf } from '../protection/protection.ts';
import { BackupSchedule } from '../protection/schedule.ts';
import { backupsCheck } from './backups.ts';

const day = 86_400;
const now = new Date(2027, 0, 4, 0, 10).getTime() / 1000;

/** Guest 100 has a current backup on `local`, and a second daily job whose storage `usb` cannot be listed. */
async function setUp(usbAgeDays: number, { isDisabled = false, hasJob = true } = {}) {
  const store = new MemoryStore();
  await registerGuest(store, 'qemu', 'pve1', 100, '', 'test');
  const job = (storage: string) =>
    `vzdump: to-${storage}\n\tschedule daily\n\tall 1\n\tstorage ${storage}\n\tscript /root/hook\n\n`;
  const dir = (name: string) => `dir: ${name}\n\tpath /mnt/${name}\n\tcontent backup\n`;
  await store.commit(
    [],
    [
      { path: 'jobs.cfg', text: job('local') + (hasJob ? job('usb') : '') },
      { path: 'storage.cfg', text: `${dir('local')}\n${dir('usb')}${isDisabled ? '\tdisable\n' : ''}` },
    ],
  );
  const volid = 'local:backup/a';
  await updateBackupState(store, 100, {
    backup: { time: now, volume: volid },
    destinations: { local: { storedAt: now }, usb: { storedAt: now - usbAgeDays * day } },
  });
  const list = async (storage: string) => {
    if (storage === 'usb') throw new Error('not mounted');
    return [{ volid, vmid: 100, size: 1, ctime: now }];
  };
  const inventory = new BackupInventory(
    testServices({ store, storage: { list }, paths: { root: '/data', storage: '/data/storage' } }),
  );
  const guests = [{ vmid: 100, node: 'pve1', template: false }];
  const check = backupsCheck(
    store,
    () => guests,
    inventory,
    () => now * 1000,
  );
  const states = await inventory.statesOf([100], new AbortController().signal);
  return {
    findings: await check.run(),
    outlook: guests.map((guest) =>
      protectionOf(guest, states.get(100) ?? {}, new BackupSchedule(store, now * 1000)),
    )[0],
  };
}

test.each([
  ['is unavailable', false],
  ['is disabled between the runs', true],
])('reports an overdue backup on a second storage that %s', async (_title, isDisabled) => {
  const { findings, outlook } = await setUp(30, { isDisabled });
  expect(findings).toContainEqual(
    expect.objectContaining({ id: 'backup-100', text: expect.stringContaining("'usb' is overdue") }),
  );
  expect(outlook?.isUpToDate).toBe(false);
});

test('reports the backups on a second storage as unknown while it cannot be listed', async () => {
  expect((await setUp(0)).findings).toMatchObject([
    { id: 'backups-unlisted-usb', severity: 'unknown', guests: [100] },
  ]);
});

test('accepts a disabled storage with a recent backup, and an unavailable one that no job uses', async () => {
  expect((await setUp(0, { isDisabled: true })).findings).toEqual([]);
  expect((await setUp(30, { hasJob: false })).findings).toEqual([]);
});
