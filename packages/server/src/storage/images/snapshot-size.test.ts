/** @module-tag safety */
import { afterEach, beforeEach, expect, it } from 'vitest';
import { Testbed } from '../../api/handlers/storage/storage-testbed.ts';
import { allocateCopyTarget } from '../../guests/core/copy/volume-copy.ts';
import { defaultStorageConfig } from '../storage-config.ts';

const mib = 1024 ** 2;
let bed: Testbed;
beforeEach(async () => {
  bed = await Testbed.make();
});
afterEach(() => bed.cleanup());

/** Returns a disk of 1 MiB whose snapshot `large` has 2 MiB. */
async function rolledBackDisk(): Promise<string> {
  const { storage } = bed.services;
  const volid = await storage.allocate('local', { vmid: 100, format: 'qcow2', size: mib });
  const [driver, name] = [await storage.driver('local'), volid.slice('local:'.length)];
  await driver.snapshotCreate(name, 'small');
  await storage.resize(volid, 2 * mib);
  await driver.snapshotCreate(name, 'large');
  await driver.snapshotRollback(name, 'small');
  return volid;
}

it('refuses to read an internal snapshot until the disk is as large as the snapshot', async () => {
  const { storage } = bed.services;
  const volid = await rolledBackDisk();
  await expect(storage.imageSource(volid, 'small')).resolves.toMatchObject({ snapshot: 'small' });
  await expect(storage.imageSource(volid, 'large')).rejects.toThrow(`at least ${2 * mib} bytes`);
  await storage.resize(volid, 2 * mib);
  await expect(storage.imageSource(volid, 'large')).resolves.toMatchObject({ snapshot: 'large' });
}, 120_000);

it('gives the copy of a snapshot in a volume chain the size of that snapshot', async () => {
  const { store, paths, storage } = bed.services;
  const text = `${defaultStorageConfig(paths).trimEnd()}\n\tsnapshot-as-volume-chain 1\n`;
  await store.commit([], [{ path: 'storage.cfg', text }], { author: 'test' });
  const volid = await storage.allocate('local', { vmid: 100, format: 'qcow2', size: mib });
  await (await storage.driver('local')).snapshotCreate(volid.slice('local:'.length), 'small');
  await storage.resize(volid, 2 * mib);
  const source = await storage.info(volid);
  const plan = {
    key: 'scsi0',
    source,
    snapshot: 'small',
    storage: 'local',
    format: 'raw',
    size: source.size,
  } as const;
  const ignore = () => {};
  const copy = await allocateCopyTarget(bed.services, plan, 101, { log: ignore, undo: ignore }, ignore);
  expect(copy.size).toBe(mib);
}, 120_000);
