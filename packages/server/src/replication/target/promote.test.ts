/** @module-tag safety */
import { mkdtemp, rm, utimes } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { Testbed } from '../../api/handlers/storage/testing/storage-testbed.ts';
import { readGuest, registerGuest } from '../../guests/core/guest-store.ts';
import { driverOf, hasSnapshot } from '../../guests/core/snapshots/operations.ts';
import { recordModificationTimes } from './ownership.ts';
import { promoteReplica } from './promote.ts';
import { writeReplica } from './replica.ts';

test.each([true, false])(
  'a failover keeps a lost snapshot on a shared disk only if another guest uses that disk: %s',
  async (isAttached) => {
    const bed = await Testbed.make();
    onTestFinished(() => bed.cleanup());
    const nas = await mkdtemp(join(tmpdir(), 'ryokan-nas-'));
    onTestFinished(() => rm(nas, { recursive: true }));
    const { services } = bed;
    const { store, storage, paths } = services;
    const text = `dir: own\n\tpath ${paths.storage}\n\tcontent images\n\ndir: nas\n\tpath ${nas}\n\tcontent images\n\tshared 1\n`;
    await store.commit([], [{ path: 'storage.cfg', text }]);
    const replica = await storage.allocate('own', { vmid: 100, format: 'qcow2', size: 1024 ** 2 });
    const shared = await storage.allocate('nas', { vmid: 101, format: 'qcow2', size: 1024 ** 2 });
    const { driver, name } = await driverOf(services, shared);
    await driver.snapshotCreate(name, 'lost');
    await writeReplica(paths, '100-0', { vmid: 100, moments: ['a'], volumes: [replica] });
    const disks = `scsi0: ${replica}\nscsi1: ${shared}\n`;
    await registerGuest(store, 'qemu', 'pve1', 100, `${disks}\n[lost]\n${disks}snaptime: 7\n`, 'test');
    if (isAttached) await registerGuest(store, 'qemu', 'pve2', 101, `scsi0: ${shared}\n`, 'test');
    await promoteReplica(services, 100, { signal: new AbortController().signal, undo() {}, warn() {} });
    expect(readGuest(store, 'qemu', 'pve1', 100).file.snapshots).toEqual({});
    expect(await hasSnapshot(services, shared, 'lost')).toBe(isAttached);
  },
);

test.each([
  ['1M', 0],
  ['4M', 1],
])('a failover records the real size of a disk with size=%s', async (size, warningCount) => {
  const bed = await Testbed.make();
  onTestFinished(() => bed.cleanup());
  const { store, storage, paths } = bed.services;
  const text = `dir: own\n\tpath ${paths.storage}\n\tcontent images\n`;
  await store.commit([], [{ path: 'storage.cfg', text }]);
  const volid = await storage.allocate('own', { vmid: 100, format: 'qcow2', size: 1024 ** 2 });
  await writeReplica(paths, '100-0', { vmid: 100, moments: ['a'], volumes: [volid] });
  await registerGuest(store, 'qemu', 'pve1', 100, `scsi0: ${volid},size=${size}\n`, 'test');
  const warnings: string[] = [];
  const warn = (line: unknown) => warnings.push(String(line));
  await promoteReplica(bed.services, 100, { signal: new AbortController().signal, undo() {}, warn });
  expect(readGuest(store, 'qemu', 'pve1', 100).file.properties.scsi0).toBe(`${volid},size=1M`);
  expect(warnings.filter((line) => line.includes('was enlarged'))).toHaveLength(warningCount);
});

test.each([false, true])(
  'a failover warns of a replica that something has modified: %s',
  async (isModified) => {
    const bed = await Testbed.make();
    onTestFinished(() => bed.cleanup());
    const { store, storage, paths } = bed.services;
    await store.commit(
      [],
      [{ path: 'storage.cfg', text: `dir: own\n\tpath ${paths.storage}\n\tcontent images\n` }],
    );
    const volid = await storage.allocate('own', { vmid: 100, format: 'qcow2', size: 1024 ** 2 });
    await writeReplica(paths, '100-0', { vmid: 100, moments: ['a'], volumes: [volid] });
    await recordModificationTimes(bed.services, '100-0', 'qemu');
    if (isModified) await utimes(await storage.path(volid), 1, 1);
    await registerGuest(store, 'qemu', 'pve1', 100, `scsi0: ${volid},size=1M\n`, 'test');
    const warnings: string[] = [];
    const warn = (line: unknown) => warnings.push(String(line));
    await promoteReplica(bed.services, 100, { signal: new AbortController().signal, undo() {}, warn });
    expect(warnings).toEqual(isModified ? [expect.stringContaining('was modified on this node')] : []);
  },
);
