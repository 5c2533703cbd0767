/** Tests where the default job goes when a storage is added, and the reason that is given if it stays. */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { documentConsequences } from '../../api/consequences/documents.ts';
import { Testbed } from '../../api/handlers/storage/testing/storage-testbed.ts';
import { catalog } from '../../config-store/catalog/catalog.ts';
import { formatSections, sectionValue } from '../../config-store/documents/section-document.ts';
import { registerGuest } from '../../guests/core/guest-store.ts';
import * as mountTable from '../../host/mount-table.ts';
import * as disks from '../../storage/hardware/disks/backing-disks.ts';
import { jobs } from '../../tasks/jobs/jobs.ts';
import { firstJob } from '../core/default-job.ts';
import { defaultJobRemedy } from './default-job-storage.ts';

let bed: Testbed;
let folder: string;
let path: string;

const setJob = (added = '') =>
  bed.services.store.commit(
    [],
    [{ path: 'jobs.cfg', text: `${formatSections([firstJob(0)]).trimEnd()}\n${added}` }],
  );
const add = async (values = {}) =>
  expect(await bed.call('POST', '/storage', { storage: 'd2', type: 'dir', path, ...values })).toMatchObject({
    status: 200,
  });
const jobStorage = () => jobs(bed.services.store, 'vzdump').map((job) => sectionValue(job, 'storage'))[0];
const remedy = async () => String(await defaultJobRemedy(bed.services));

beforeEach(async () => {
  bed = await Testbed.make();
  folder = await mkdtemp(join(tmpdir(), 'ryokan-disks-'));
  path = await mkdtemp(join(folder, 'second-'));
  await setJob();
  // A unit test cannot mount a second disk.
  const mounts = await mountTable.readMounts();
  const second = mounts.slice(0, 1).map((mount) => ({ ...mount, point: path, device: '250:1' }));
  vi.spyOn(mountTable, 'readMounts').mockResolvedValue([...mounts, ...second]);
  vi.spyOn(disks, 'backingDisks').mockImplementation(async (place) => [
    place.startsWith(path) ? 'sdb' : 'sda',
  ]);
});
afterEach(async () => {
  vi.restoreAllMocks();
  await bed.cleanup();
  await rm(folder, { recursive: true });
});

test('moves to a folder that is added without content, also before the recovery key is stored', async () => {
  await registerGuest(
    bed.services.store,
    'qemu',
    'pve1',
    100,
    'scsi0: local:100/vm-100-disk-0.luks\n',
    'test',
  );
  await add();
  expect(jobStorage()).toBe('d2');
});

test('marks the storage that it has moved to as a backup target, but not local', async () => {
  const targets = async () => {
    const { data } = await bed.call('GET', '/nodes/pve1/storage');
    return (data as Record<string, unknown>[]).flatMap((row) => (row['backup-target'] ? row.storage : []));
  };
  expect(await targets()).toEqual([]);
  await add();
  expect(await targets()).toEqual(['d2']);
});

test('does not read a stored definition without content as one for backups', async () => {
  const text = `${bed.services.store.get('storage.cfg')?.text}\ndir: d2\n\tpath ${path}\n`;
  await bed.services.store.commit([], [{ path: 'storage.cfg', text }]);
  expect(await remedy()).toContain("'d2' does not accept backups");
});

test.each([
  [{ content: 'iso' }, 'pvesm set d2 --content iso,backup'],
  [{ disable: 1 }, 'is disabled'],
])('stays if the storage has %o, and gives the reason', async (values, reason) => {
  await add(values);
  expect([jobStorage(), await remedy()]).toEqual(['local', expect.stringContaining(reason)]);
});

test('stays away from the system disk and from the disks of guests', async () => {
  await add({ storage: 'beside', path: join(folder, 'beside') });
  expect(await remedy()).toMatch(/on the system disk too. Add a backup storage/);
  await add({ content: 'images' });
  await bed.call('POST', '/nodes/pve1/storage/d2/content', {
    vmid: 100,
    filename: 'vm-100-disk-0.raw',
    size: '4',
  });
  expect([jobStorage(), await remedy()]).toEqual(['local', expect.stringContaining('disks of guests')]);
});

test('says that a changed job does not move', async () => {
  await setJob('\tbwlimit 1000\n');
  await add();
  expect([jobStorage(), await remedy()]).toEqual(['local', expect.stringContaining('has been changed')]);
});

test('stays on a storage that a second site reads, and gives the reason', async () => {
  const text = catalog.sitePartner.format({ storages: ['local'], allowsSwitch: false });
  await bed.services.store.commit([], [{ path: catalog.sitePartner.path('osaka'), text }]);
  await add();
  expect([jobStorage(), await remedy()]).toEqual(['local', expect.stringContaining("site 'osaka' reads")]);
});

test.each([{ content: '' }, { content: 'iso' }, { delete: 'content' }])(
  'is named as a consequence of %o, and then returns to local',
  async (change) => {
    await add();
    const { store } = bed.services;
    const text = () => store.get('storage.cfg')?.text ?? '';
    const [before, jobsBefore] = [text(), store.get('jobs.cfg')?.text ?? ''];
    await bed.call('PUT', '/storage/d2', change);
    expect(jobStorage()).toBe('local');
    // A dry run computes the consequences from the jobs before the request.
    await store.commit([], [{ path: 'jobs.cfg', text: jobsBefore }]);
    expect(documentConsequences(store, [{ path: 'storage.cfg', before, after: text() }])).toMatchObject([
      { action: 'break', id: 'default-backup' },
    ]);
  },
);
