/** @module-tag safety */
import { readFile, stat } from 'node:fs/promises';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { Testbed } from '../../api/handlers/storage/testing/storage-testbed.ts';
import { allocateCopyTarget } from '../../guests/core/copy/volume-copy.ts';
import { run } from '../../host/process/exec.ts';
import { defaultStorageConfig } from '../core/config/storage-config.ts';
import { withImageFile } from './image-header.ts';
import { fillImage, imageSizeOf } from './qemu-img.ts';
import { assertSnapshotFits } from './snapshot-size.ts';
import { withSnapshotView } from './snapshot-view.ts';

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
  await run('qemu-io', ['-f', 'qcow2', '-c', 'write -P 7 1M 1M', await storage.path(volid)]);
  await driver.snapshotCreate(name, 'large');
  await driver.snapshotRollback(name, 'small');
  return volid;
}

it('refuses a snapshot that is larger than the disk, for storages that cannot read it whole', async () => {
  const path = await bed.services.storage.path(await rolledBackDisk());
  const check = (snapshot: string) =>
    withImageFile(path, (read) => assertSnapshotFits(read, 'disk', snapshot));
  await check('small');
  await expect(check('large')).rejects.toThrow(`at least ${2 * mib} bytes`);
}, 120_000);

it('copies the whole of an internal snapshot that is larger than the disk', async () => {
  const { storage } = bed.services;
  const from = await storage.imageSource(await rolledBackDisk(), 'large');
  const size = await imageSizeOf(from);
  const copy = await storage.allocate('local', { vmid: 101, format: 'raw', size });
  await fillImage({ from, to: await storage.imageSource(copy), zeroed: true });
  const expected = Buffer.concat([Buffer.alloc(mib), Buffer.alloc(mib, 7)]);
  expect((await readFile(await storage.path(copy))).equals(expected)).toBe(true);
}, 120_000);

it('opens a snapshot through an overlay without a name, which a killed task cannot leave behind', async () => {
  const from = await bed.services.storage.imageSource(await rolledBackDisk(), 'large');
  const overlay = await withSnapshotView(from, (view) =>
    stat(/file\.file\.filename=([^,]+)/.exec(view ?? '')?.[1] ?? ''),
  );
  expect(overlay.nlink).toBe(0);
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
