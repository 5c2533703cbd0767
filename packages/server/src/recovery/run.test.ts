/** Tests the recovery of templates and their linked clones on a real folder. */
import { rm } from 'node:fs/promises';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { Testbed } from '../api/handlers/storage/storage-testbed.ts';
import { readGuest, registerGuest } from '../guests/core/guest-store.ts';
import { guestUndos } from '../guests/guest-undos.ts';
import { testTask } from '../node/testing/services.ts';
import { addChunk } from '../storage/datastore/datastore.ts';
import { FixedIndex } from '../storage/datastore/index-file.ts';
import { UndoTable, undoRecords } from '../tasks/undo.ts';
import { runRecovery } from './run.ts';

vi.setConfig({ testTimeout: 60_000 });

const size = 1024 ** 2;
let bed: Testbed;
beforeEach(async () => {
  bed = await Testbed.make();
});
afterEach(() => bed.cleanup());

function recover(task = testTask()): Promise<void> {
  const request = { vmids: undefined, targetStorage: undefined, start: false };
  return runRecovery(
    { ...task, ...request, services: bed.services, mayRestore: () => true, limitFor: () => undefined },
    task,
  );
}

test('fails for a linked clone that has lost its base', async () => {
  const { storage, store } = bed.services;
  const base = await storage.makeBase(await storage.allocate('local', { vmid: 900, format: 'qcow2', size }));
  await registerGuest(store, 'qemu', 'pve1', 100, `scsi0: ${await storage.linkedClone(base, 100)}\n`, 'test');
  await recover();
  await rm(await storage.path(base));
  const log = vi.fn();
  await expect(recover(testTask({ log }))).rejects.toThrow('still lack disks: 100');
  expect(log.mock.calls.join()).toContain('has lost its base');
});

test('converts the disks of a template if the task ends right after it has restored them', async () => {
  const { storage, store } = bed.services;
  const config = 'meta: uid=a\nscsi0: local:900/base-900-disk-0.raw,size=1M\ntemplate: 1\n';
  await registerGuest(store, 'qemu', 'pve1', 900, config, 'test');
  const backup = await (await storage.driver('local')).datastore?.begin({
    type: 'vm',
    vmid: 900,
    time: 1000,
  });
  if (!backup) throw new Error('the storage has no datastore');
  await backup.addBlob(
    'qemu-server.conf',
    Buffer.from(`${config}#qmdump#map:scsi0:drive-scsi0:local:raw:\n`),
  );
  const disk = await backup.beginIndex('drive-scsi0.img', size);
  await disk.finish(new FixedIndex(size, (await addChunk(disk, Buffer.alloc(size, 1))).digest));
  await backup.finish();

  const abort = new AbortController();
  let remaining = undoRecords([]);
  const task = testTask({
    signal: abort.signal,
    keep(next) {
      remaining = undoRecords(next ? [next] : []);
      abort.abort(new Error('killed'));
      throw abort.signal.reason;
    },
  });
  await expect(recover(task)).rejects.toThrow('killed');
  const undos = new UndoTable();
  guestUndos(undos, bed.services);
  await undos.runAll(remaining, 'test', () => {});
  expect(readGuest(store, 'qemu', 'pve1', 900).file.properties.scsi0).toContain('base-900');
  expect(await storage.list('local', { content: 'images' })).toMatchObject([
    { volid: expect.stringContaining('base-900') },
  ]);
});
