/**
 * Restores a deduplicated backup with the real QEMU tools and compares the disk with the original.
 *
 * @module-tag safety
 */
import { randomBytes } from 'node:crypto';
import { mkdir } from 'node:fs/promises';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { Testbed } from '../../api/handlers/storage/testing/storage-testbed.ts';
import { claimGuest } from '../../guests/core/guest-store.ts';
import { testTask } from '../../node/testing/services.ts';
import { defaultStorageConfig } from '../../storage/core/config/storage-config.ts';
import type { StoredBackup } from '../../storage/datastore/datastore.ts';
import { withImage } from '../../storage/images/image-server.ts';
import { RateLimit } from '../../util/rate-limit.ts';
import { restoreRecords } from '../core/guest-state.ts';
import { withStoredBackup } from '../core/source.ts';
import type { RestoredGuest } from '../core/strategy.ts';
import { restoreLive } from '../restore/vm/live-restore.ts';
import { configForBackup } from './disk-map.ts';
import { withOverlays } from './overlays.ts';
import { restoreVmDisks } from './restore-vm.ts';
import { storeDisk } from './store-disk.ts';

const mib = 1024 ** 2;
/** Has zeros inside a chunk with data, and a chunk of zeros only. */
const content = Buffer.concat([randomBytes(mib), Buffer.alloc(7 * mib)]);
const ignore = () => {};
const { signal } = new AbortController();
const task = testTask({ log: ignore, warn: ignore, undo: ignore, progress: ignore, signal });
const limit = new RateLimit(undefined);
const options = { storage: 'local', limit, unique: false, changes: {} };

let bed: Testbed;
beforeEach(async () => {
  bed = await Testbed.make();
  for (const folder of [bed.services.paths.run, bed.services.paths.qemuRun])
    await mkdir(folder, { recursive: true });
});
afterEach(() => bed.cleanup());

/** Without a format, the config in the backup does not map the disk. */
async function withBackupOf(
  format: string | undefined,
  work: (source: StoredBackup) => Promise<void>,
  driveOptions = '',
): Promise<void> {
  const { datastore } = await bed.services.storage.driver('local');
  if (!datastore) throw new Error('the storage has no datastore');
  const backup = await datastore.begin({ type: 'vm', vmid: 100, time: 1000 });
  const map = format === undefined ? [] : [{ key: 'scsi0', device: 'drive-scsi0', storage: 'local', format }];
  const config = configForBackup({ scsi0: `local:100/vm-100-disk-0.${format ?? 'raw'}${driveOptions}` }, map);
  await backup.addBlob('qemu-server.conf', Buffer.from(config));
  const disk = {
    size: content.length,
    extents: async (_offset: number, length: number) => [{ length, zero: false }],
    read: async (offset: number, target: Buffer) => void content.copy(target, 0, offset),
  };
  const target = await backup.beginIndex('drive-scsi0.img', content.length);
  await target.finish((await storeDisk(disk, target, { limit, workers: 1, signal, onBytes: ignore })).index);
  await backup.finish();
  await withStoredBackup(bed.services.storage, `local:backup/${backup.name}`, work);
}

async function expectContent({ config }: RestoredGuest, format: string): Promise<void> {
  const image = await bed.services.storage.imageSource(config.properties.scsi0?.split(',')[0] ?? '');
  expect(image.format).toBe(format);
  const found = Buffer.alloc(content.length);
  const serving = { name: 'scsi0', run: bed.services.paths.run, signal, undo: ignore };
  await withImage(image, serving, (disk) => disk.read(0, found));
  expect(found.equals(content)).toBe(true);
}

test('restores the zero ranges of an encrypted disk', { timeout: 120_000 }, () =>
  withBackupOf('luks', async (source) =>
    expectContent(await restoreVmDisks(bed.services, 101, { ...options, source }, task), 'luks'),
  ),
);

test.each(['metadata', 'falloc', 'full'])(
  'reads the backup through an overlay on a storage with preallocation=%s',
  { timeout: 120_000 },
  async (preallocation) => {
    const { store, paths, storage } = bed.services;
    const text = `${defaultStorageConfig(paths).trimEnd()}\n\tpreallocation ${preallocation}\n`;
    await store.commit([], [{ path: 'storage.cfg', text }], { author: 'test' });
    expect(storage.config('local').properties.preallocation).toBe(preallocation);
    await withBackupOf('qcow2', (source) =>
      withOverlays(bed.services, 101, { ...options, source }, task, (restored) =>
        expectContent(restored, 'qcow2'),
      ),
    );
  },
);

test('keeps an encrypted disk encrypted in a live restore', { timeout: 120_000 }, () =>
  withBackupOf('luks', (source) =>
    withOverlays(bed.services, 101, { ...options, source }, task, async (restored, overlays) => {
      expect(overlays).toEqual([]);
      await expectContent(restored, 'luks');
    }),
  ),
);

test('restores a read-only disk before the start of a live restore', { timeout: 120_000 }, () =>
  withBackupOf(
    'raw',
    (source) =>
      withOverlays(bed.services, 101, { ...options, source }, task, async (restored, overlays) => {
        expect(overlays).toEqual([]);
        await expectContent(restored, 'raw');
      }),
    ',ro=1',
  ),
);

test('warns about a disk in the backup that the config does not map', () =>
  withBackupOf(undefined, async (source) => {
    const warnings: string[] = [];
    const warn = (text: unknown) => void warnings.push(String(text));
    await restoreVmDisks(bed.services, 101, { ...options, source }, { ...task, warn });
    expect(warnings).toEqual([expect.stringContaining("contains 'drive-scsi0'")]);
  }));

test(
  'a live restore that ends right after it has created the VM has recorded its incomplete disks',
  { timeout: 120_000 },
  () =>
    withBackupOf('raw', async ({ name }) => {
      await claimGuest(bed.services.store, 'qemu', 'pve1', 101, 'test');
      const archive = `local:backup/${name}`;
      const request = { ...options, type: 'qemu', vmid: 101, archive, limitFor: () => undefined } as const;
      const keep = () => {
        throw new Error('crashed');
      };
      await expect(
        restoreLive(bed.services, request, undefined, { ...task, user: 'root@pam', keep }),
      ).rejects.toThrow('crashed');
      expect(restoreRecords(bed.services.store, 101).liveRestore).toMatchObject({
        archive,
        volumes: ['local:101/vm-101-disk-0.qcow2'],
      });
    }),
);
