/**
 * Tests the list of set-aside volumes, their recovery, and who may use what an earlier guest has left.
 *
 * @module-tag safety
 */
import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { msg } from '@ryokan/api/text.ts';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { registerGuest } from '../../../guests/core/guest-store.ts';
import { setAsideVolume } from '../../../guests/core/set-aside.ts';
import { Testbed } from './testing/storage-testbed.ts';

const base = '/nodes/pve1/storage/local';
const reason = msg`[storage.keptUnreadable] it cannot be read`;
const user = 'owner@pve';
let bed: Testbed;
beforeEach(async () => {
  bed = await Testbed.make({
    [user]: {
      '/storage/local': ['Datastore.Audit', 'Datastore.AllocateSpace'],
      '/vms/100': ['VM.Backup', 'VM.Config.Disk'],
    },
  });
});
afterEach(() => bed.cleanup());

const allocate = (vmid: number) =>
  bed.services.storage.allocate('local', { vmid, format: 'raw', size: 1024 });
const list = async () => (await bed.call('GET', `${base}/set-aside`)).data;

test('lists set-aside volumes and orphans, and adds one to a guest', async () => {
  const { store } = bed.services;
  const used = await allocate(100);
  await registerGuest(store, 'qemu', 'pve1', 100, `name: web\nscsi0: ${used}\n`, 'test');
  const kept = await setAsideVolume(bed.services, await allocate(100), { reason, freeName: true });
  const orphan = await allocate(101);
  expect(await list()).toMatchObject([
    { volid: kept, size: 1024, reason: 'it cannot be read', 'guest-name': 'web' },
    { volid: orphan, reason: expect.stringContaining('no guest uses it') },
  ]);
  expect((await bed.call('GET', `${base}/content`, {}, { user })).data).toMatchObject([{ volid: used }]);
  expect((await bed.call('POST', `${base}/set-aside`, { volume: used, vmid: 100 })).reason).toMatch(
    /not set aside/,
  );
  for (const volume of [kept, orphan])
    expect((await bed.task('POST', `${base}/set-aside`, { volume, vmid: 100 })).status).toBe('OK');
  expect(store.get('nodes/pve1/qemu-server/100.conf')?.text).toContain(
    'unused1: local:100/vm-100-disk-2.raw',
  );
  expect(await list()).toEqual([]);
});

test('removes a set-aside volume whose name a guest on another node uses', async () => {
  const volid = await setAsideVolume(bed.services, await allocate(100), { reason });
  await registerGuest(bed.services.store, 'qemu', 'pve2', 100, `scsi0: ${volid}\n`, 'test');
  expect(await list()).toMatchObject([{ volid }]);
  expect((await bed.task('DELETE', `${base}/content/${encodeURIComponent(volid)}`)).status).toBe('OK');
});

test('hides the backups of an earlier guest from the new owner of its VMID', async () => {
  const backUp = async (uid: string) => {
    const { datastore } = await bed.services.storage.driver('local');
    const backup = await datastore?.begin({ type: 'ct', vmid: 100, time: 1000 });
    await backup?.addBlob('pct.conf', Buffer.from(`meta: uid=${uid}\n`));
    await backup?.finish();
    return `local:backup/${backup?.name}`;
  };
  const [earlier, own] = [await backUp('a'.repeat(20)), await backUp('b'.repeat(20))];
  await registerGuest(bed.services.store, 'lxc', 'pve1', 100, `meta: uid=${'b'.repeat(20)}\n`, 'test');
  expect((await bed.call('GET', `${base}/content`, {}, { user })).data).toMatchObject([{ volid: own }]);
  for (const method of ['GET', 'PUT', 'DELETE'])
    expect(
      (await bed.call(method, `${base}/content/${encodeURIComponent(earlier)}`, {}, { user })).status,
    ).toBe(403);
  expect((await bed.call('GET', `${base}/content`)).data).toHaveLength(2);
});

test('lists a leftover, and removes it only for a caller with Datastore.Allocate', async () => {
  const folder = join(bed.services.paths.storage, 'images/100');
  await mkdir(folder, { recursive: true });
  await writeFile(join(folder, '.staging-1.raw'), 'data');
  const volid = 'local:leftover/100/.staging-1.raw';
  expect(await list()).toMatchObject([{ volid, format: 'leftover', size: 4, vmid: 100 }]);
  const url = `${base}/content/${encodeURIComponent(volid)}`;
  expect((await bed.call('DELETE', url, {}, { user })).status).toBe(403);
  expect((await bed.task('DELETE', url)).status).toBe('OK');
  expect(await list()).toEqual([]);
});
