/** Tests the recovery of renamed disks, templates and linked clones on a real folder. */

import { mkdir, readFile, rm, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { Testbed } from '../../../api/handlers/storage/testing/storage-testbed.ts';
import { readGuest, registerGuest } from '../../../guests/core/guest-store.ts';
import { guestUndos } from '../../../guests/guest-undos.ts';
import { testTask } from '../../../node/testing/services.ts';
import { addChunk } from '../../../storage/datastore/datastore.ts';
import { FixedIndex } from '../../../storage/datastore/index-file.ts';
import { UndoTable, undoRecords } from '../../../tasks/undo.ts';
import { findAbsentMount } from './absent-mounts.ts';
import { planRecovery } from './plan.ts';
import { runRecovery } from './run.ts';

vi.setConfig({ testTimeout: 60_000 });

const size = 1024 ** 2;
let bed: Testbed;
beforeEach(async () => {
  bed = await Testbed.make();
});
afterEach(() => bed.cleanup());

function recover(task = testTask(), targetStorage?: string, start = false): Promise<void> {
  const request = { vmids: undefined, targetStorage, start };
  return runRecovery(
    { ...task, ...request, services: bed.services, mayRestore: () => true, limitFor: () => undefined },
    task,
  );
}

/** Each disk is filled with its key. */
async function backUp(vmid: number, config: string, keys: readonly string[]): Promise<void> {
  const { datastore } = await bed.services.storage.driver('local');
  const backup = await datastore?.begin({ type: 'vm', vmid, time: 1000 });
  if (!backup) throw new Error('the storage has no datastore');
  const map = keys.map((key) => `#qmdump#map:${key}:drive-${key}:local:raw:\n`).join('');
  await backup.addBlob('qemu-server.conf', Buffer.from(config + map));
  for (const key of keys) {
    const disk = await backup.beginIndex(`drive-${key}.img`, size);
    await disk.finish(new FixedIndex(size, (await addChunk(disk, Buffer.alloc(size, `${key} `))).digest));
  }
  await backup.finish();
}

// A disk is written as key:number:size.
test.each([
  ['a restore has exchanged their names', 'scsi0:1:1 scsi1:0:1', 'scsi0:0:1 scsi1:1:1', 'scsi0 scsi1'],
  ['a migration has shifted their names', 'scsi0:1:1 scsi1:2:2', 'scsi0:0:1 scsi1:1:2', 'scsi0 scsi1'],
  [
    'the EFI disk has got the name of another',
    'efidisk0:0:1 sata0:1:1',
    'efidisk0:1:1 sata0:0:1',
    'efidisk0 sata0',
  ],
  ['a renumbering and a resize', 'scsi0:1:1 scsi1:0:2', 'scsi0:0:2 scsi1:1:3', 'scsi0 scsi1'],
  ['a removal and a renumbering', 'scsi0:0:1 scsi1:1:2', 'scsi1:0:2', 'scsi1'],
  ['the user has exchanged their keys', 'scsi0:0:1 scsi1:1:2', 'scsi0:1:2 scsi1:0:1', 'scsi1 scsi0'],
  ['the user has shifted their keys', 'scsi0:0:1 scsi1:1:1', 'scsi1:0:1 scsi2:1:1', 'scsi0 scsi1'],
])('gives each disk its own data after %s', async (_change, saved, present, expected) => {
  const { storage, store } = bed.services;
  const configOf = (disks: string) =>
    `meta: uid=a\n${disks.replace(/(\w+):(\d):(\d) ?/g, '$1: local:100/vm-100-disk-$2.raw,size=$3M\n')}`;
  const keysOf = (disks: string) => disks.replace(/:\d/g, '').split(' ');
  await backUp(100, configOf(saved), keysOf(saved));
  await registerGuest(store, 'qemu', 'pve1', 100, configOf(present), 'test');
  await recover();
  const { properties } = readGuest(store, 'qemu', 'pve1', 100).file;
  const contents = keysOf(present).map(async (key) => {
    const path = await storage.path(properties[key]?.split(',')[0] ?? '');
    return (await readFile(path, 'latin1')).split(' ', 1);
  });
  expect((await Promise.all(contents)).join(' ')).toBe(expected);
});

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
  await backUp(900, config, ['scsi0']);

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

/** Adds the storage `data` below an empty mount point, which replaces `POINT` in the file. */
async function addUnmountedStorage(file: string, content: string): Promise<void> {
  const { store } = bed.services;
  const point = join(bed.root, 'storage/disk');
  for (const folder of [join(point, 'data'), dirname(join(bed.root, file))])
    await mkdir(folder, { recursive: true });
  await writeFile(join(bed.root, file), content.replace('POINT', point));
  const text = `${store.get('storage.cfg')?.text}\ndir: data\n\tpath ${point}/data\n\tcontent images\n`;
  await store.commit([], [{ path: 'storage.cfg', text }]);
}

test.each([
  ['etc/fstab', 'UUID=1 POINT/ ext4 nofail 0 2', true],
  ['etc/fstab', '#UUID=1 POINT ext4 nofail 0 2', false],
  ['etc/systemd/system/disk.mount', 'Where=POINT', true],
  ['machine/_etc_fstab', 'UUID=1 POINT ext4 nofail 0 2', true],
  ['machine/mount-points', 'POINT/../..', false],
])('takes %s with "%s" as evidence of an absent mount: %s', async (file, content, isAbsent) => {
  await addUnmountedStorage(file, content);
  expect((await findAbsentMount(bed.services, 'data', bed.root)) !== undefined).toBe(isAbsent);
});

test('restores the disk of an unmounted storage only to a target storage, and keeps its unused disks', async () => {
  const { store } = bed.services;
  await addUnmountedStorage('machine/mount-points', '/\nPOINT\n');
  const config = 'meta: uid=a\nscsi0: data:100/vm-100-disk-0.raw,size=1M\n';
  const unused0 = 'data:100/vm-100-disk-1.raw';
  await backUp(100, config, ['scsi0']);
  await registerGuest(store, 'qemu', 'pve1', 100, `${config}unused0: ${unused0}\n`, 'test');
  const log = vi.fn();
  await expect(recover(testTask({ log }))).rejects.toThrow('still lack disks: 100');
  expect(log.mock.calls.join()).toMatch(/It is unknown.*nothing is mounted.*--target-storage/);
  await recover(testTask(), 'local');
  expect(readGuest(store, 'qemu', 'pve1', 100).file.properties).toMatchObject({
    scsi0: expect.stringMatching(/^local:/),
    unused0,
  });
});

test('says why it does not start a guest, and how to start it', async () => {
  const config = 'meta: uid=a\nscsi0: local:100/vm-100-disk-0.raw,size=1M\n';
  await backUp(100, config, ['scsi0']);
  await registerGuest(bed.services.store, 'qemu', 'pve1', 100, config, 'test');
  const lines: string[] = [];
  await recover(testTask({ log: (line) => lines.push(String(line)) }), undefined, true);
  expect(lines.at(-1)).toMatch(/not set to start at boot.*ryokan start 100$/);
});

test('looks up only the disks that the listing of their storage lacks, if there are many guests', async () => {
  const { services } = bed;
  const vmids = Array.from({ length: 25 }, (_, index) => 100 + index);
  for (const vmid of vmids) {
    await registerGuest(
      services.store,
      'qemu',
      'pve1',
      vmid,
      `scsi0: local:${vmid}/vm-${vmid}-disk-0.raw\n`,
      'test',
    );
    const folder = join(services.paths.storage, `images/${vmid}`);
    await mkdir(folder, { recursive: true });
    if (vmid !== 110) await writeFile(join(folder, `vm-${vmid}-disk-0.raw`), 'data');
  }
  const info = vi.spyOn(services.storage, 'info');
  const request = { vmids: undefined, targetStorage: undefined, mayRestore: () => true };
  const planned = await planRecovery({ ...testTask(), ...request, services });
  expect(planned.map(({ vmid }) => vmid)).toEqual([110]);
  expect(info.mock.calls).toEqual([['local:110/vm-110-disk-0.raw']]);
});
