/** @module-tag safety */

import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { afterEach, expect, test, vi } from 'vitest';
import { bed, content, useTestbed } from '../../api/handlers/storage/testing/local-storage-testbed.ts';
import { catalog } from '../../config-store/catalog/catalog.ts';
import { registerGuest } from '../../guests/core/guest-store.ts';
import { deleteAbandoned } from '../../storage/trash/abandoned.ts';
import { entryWrite, trashEntries } from '../../storage/trash/entries.ts';
import { isShort } from '../../storage/trash/space.ts';
import { Supervisor } from '../../tasks/resume.ts';
import { expireEntries, unfinishedTrashEntries } from './cleanup.ts';

useTestbed();
afterEach(() => vi.restoreAllMocks());

const files = () => readdir(join(bed.root, 'storage/images/100')).catch(() => []);
const entries = () => trashEntries(bed.services.store, 'pve1');

async function trashDisk() {
  const volid = await bed.services.storage.allocate('local', { vmid: 100, format: 'raw', size: 4096 });
  await bed.task('DELETE', `${content}/${volid}`);
  return entries()[0] ?? expect.unreachable();
}

async function cleanUpAfter(days: number): Promise<void> {
  vi.restoreAllMocks();
  vi.spyOn(Date, 'now').mockReturnValue(Date.now() + days * 86_400_000);
  await expireEntries(bed.services);
}

test('deletes an entry after three days, and not before', async () => {
  await trashDisk();
  await cleanUpAfter(2.9);
  expect(await files()).toHaveLength(1);
  await cleanUpAfter(3.1);
  expect([await files(), entries()]).toEqual([[], []]);
});

test('keeps a volume that a guest has attached since', async () => {
  const { volumes } = await trashDisk();
  await registerGuest(bed.services.store, 'qemu', 'pve1', 100, `scsi0: ${volumes[0]?.volid}\n`, 'test');
  await cleanUpAfter(4);
  expect([(await files()).length, entries()]).toEqual([1, []]);
});

test('keeps an entry whose expiry a restore of the config has canceled', async () => {
  const { path, text } = entryWrite(await trashDisk());
  const canceled = catalog.trashEntry.pendingDeletions?.[0]?.cancel(text ?? '') ?? '';
  await bed.services.store.commit([], [{ path, text: canceled }]);
  await cleanUpAfter(400);
  expect([(await files()).length, entries().length]).toEqual([1, 1]);
});

test('gives the volumes their names back if the task of a removal has died', async () => {
  const unfinished = { step: 'removal', node: 'pve1', upid: 'UPID:dead' } as const;
  await bed.services.store.commit([], [entryWrite({ ...(await trashDisk()), unfinished })]);
  await new Supervisor(unfinishedTrashEntries(bed.services)).round();
  expect([await files(), entries()]).toEqual([['vm-100-disk-0.raw'], []]);
});

test.each([
  ['deletes the trash of a removed storage with its volume group', [], 0],
  ['keeps that trash if the volume group has another volume', ['vm-101-disk-0'], 1],
])('%s', async (_title, others, remainingEntries) => {
  const name = 'vm-100-aside-0123abcd';
  const volumes = [{ from: 'gone:vm-100-disk-0', volid: `gone:${name}`, bytes: 1 }];
  await bed.services.store.commit([], [entryWrite({ ...(await trashDisk()), volumes })]);
  const group = new Set([name, `snap_${name}_one`, ...others]);
  const pool = { list: async () => [...group], remove: async (volume: string) => group.delete(volume) };
  await deleteAbandoned(bed.services, pool, { user: 'root@pam', log() {} });
  expect([group.size, entries().length]).toEqual([3 * remainingEntries, remainingEntries]);
});

test('gives up the trash of a thin pool before the pool refuses volumes', () => {
  const isPoolShort = (used: number, metadata = 0) =>
    isShort(
      { total: 100, used, available: 100 - used, metadata, active: true },
      { fillLimit: 0.9, isThin: true },
    );
  expect([isPoolShort(80), isPoolShort(82), isPoolShort(10, 0.85)]).toEqual([false, true, true]);
});
