import { setTimeout as sleep } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { MemoryStore } from '../../../config-store/memory-store.ts';
import { guestPath, registerGuest } from '../../../guests/core/guest-store.ts';
import { testServices } from '../../../node/testing/services.ts';
import { lastGoodTime, updateBackupState } from '../../core/guest-state.ts';
import { BackupInventory } from '../../keep/backup-inventory.ts';
import { CachedBackupStates } from '../protection/cached-states.ts';
import { backupsCheck } from './backups.ts';

const config = 'scsi0: local:100/vm-100-disk-0.raw';

async function setUp(listingMs: number) {
  const store = new MemoryStore();
  await registerGuest(store, 'qemu', 'pve1', 100, `${config}\n`, 'test');
  await store.commit([], [{ path: 'jobs.cfg', text: 'vzdump: job\n\tschedule daily\n\tall 1\n' }]);
  const [volid, ctime] = ['local:backup/a', 1_800_000_000];
  await updateBackupState(store, 100, { backup: { time: ctime, volume: volid } });
  const volumes = [{ volid, vmid: 100, size: 1, ctime }];
  const tasks: { upid: string; type: string; endtime: number }[] = [];
  const inventory = new BackupInventory(
    testServices({
      store,
      storage: { list: () => sleep(listingMs, [...volumes]) },
      paths: { root: '/data', storage: '/data/storage' },
      settings: { node: 'pve1' },
    }),
  );
  const guests = () => [{ vmid: 100, node: 'pve1', template: false }];
  const check = backupsCheck(
    store,
    guests,
    inventory,
    () => ctime * 1000,
    () => tasks,
  );
  return { store, volumes, tasks, inventory, check };
}

const missing = [{ id: 'backup-100', severity: 'danger' }];

test.each(['refresh', 'removal task'])(
  'lists a slow storage again after a %s',
  async (cause) => {
    const { volumes, tasks, check } = await setUp(1100);
    expect(await check.run()).toEqual([]);
    volumes.pop();
    if (cause === 'refresh') await check.refresh?.();
    else tasks.push({ upid: 'UPID:1', type: 'imgdel', endtime: 1 });
    expect(await check.run()).toMatchObject(missing);
  },
  60_000,
);

test('waits longer than an API request for a slow storage, in the check and in the metrics', async () => {
  const { store, volumes, inventory, check } = await setUp(5500);
  volumes.pop();
  const cache = new CachedBackupStates(store, inventory);
  const [findings] = await Promise.all([check.run(), cache.refreshIfDue()]);
  expect({ findings, lastGood: lastGoodTime(cache.of(100)) }).toMatchObject({
    findings: missing,
    lastGood: undefined,
  });
}, 60_000);

test.each([
  [guestPath('qemu', 'pve1', 100), `${config},backup=0\n`, true],
  [guestPath('qemu', 'pve1', 100), `${config}\nmemory: 1024\n`, false],
  ['user.cfg', 'pool:prod::100::\n', true],
])('after a change of %s to %j, the check has new inputs: %s', async (path, text, expected) => {
  const { store, check } = await setUp(0);
  const before = check.inputs?.();
  await store.commit([], [{ path, text }]);
  expect(check.inputs?.() !== before).toBe(expected);
});
