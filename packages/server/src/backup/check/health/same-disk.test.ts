import { expect, test } from 'vitest';
import { MemoryStore } from '../../../config-store/memory-store.ts';
import { backupState, updateBackupState } from '../../core/guest-state.ts';
import { backupsCheck } from './backups.ts';

test('still reports backups on the disk of their guest after a failed run', async () => {
  const store = new MemoryStore();
  await updateBackupState(store, 100, {
    backup: { time: 200, volume: 'local:backup/a' },
    destinations: { old: { storedAt: 100 }, copy: { storedAt: 260 }, local: { storedAt: 200 } },
    sameDisk: true,
  });
  await updateBackupState(store, 100, { backup: { time: 300, problem: 'no space' } });
  const guests = () => [{ vmid: 100, node: 'pve1', template: false, rtime: 0 }];
  const statesOf = async () => new Map([[100, backupState(store, 100)]]);
  const found = await backupsCheck(store, guests, { statesOf }).run();
  expect(found.map(({ id }) => id)).toContain('backups-same-disk-local');
});

/** Makes backups to the storages in turn, and returns after each one whether `local` is reported. */
async function reportsAfter(jobs: readonly string[], runs: readonly string[], emptied?: string) {
  const store = new MemoryStore();
  const text = jobs.map((storage) => `vzdump: ${storage}\n\tschedule daily\n\tall 1\n\tstorage ${storage}\n`);
  await store.commit([], [{ path: 'jobs.cfg', text: text.join('\n') }]);
  const guests = () => [{ vmid: 100, node: 'pve1', template: false, rtime: 0 }];
  const listed = emptied === undefined ? {} : { [emptied]: { newest: 0 } };
  const statesOf = async () => new Map([[100, { ...backupState(store, 100), listed }]]);
  const reported: boolean[] = [];
  for (const storage of runs) {
    const sameDisk = storage === 'local';
    await updateBackupState(store, 100, {
      backup: { time: 200, volume: `${storage}:backup/a` },
      sameDisk,
      destinations: { [storage]: { storedAt: 200, sharesDisk: sameDisk } },
    });
    const found = await backupsCheck(store, guests, { statesOf }).run();
    reported.push(found.some(({ id }) => id === 'backups-same-disk-local'));
  }
  return reported;
}

const alternating = ['local', 'nas', 'local', 'nas'];

test('stays resolved once a second job has stored a backup on another disk', async () => {
  expect(await reportsAfter(['local', 'nas'], alternating)).toEqual([true, false, false, false]);
});

test('stays open if only manual backups go to another disk', async () => {
  expect(await reportsAfter(['local'], alternating)).toEqual([true, true, true, true]);
});

test('stays open if the backups on the other disk are gone', async () => {
  expect(await reportsAfter(['local', 'nas'], alternating, 'nas')).toEqual([true, true, true, true]);
});
