/** Tests where the default job goes when a storage is added, and the reason that is given if it stays. */
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { documentConsequences } from '../../api/consequences/documents.ts';
import { Testbed } from '../../api/handlers/storage/testing/storage-testbed.ts';
import { catalog } from '../../config-store/catalog/catalog.ts';
import { formatSections, sectionValue } from '../../config-store/documents/section-document.ts';
import { registerGuest } from '../../guests/core/guest-store.ts';
import * as mountTable from '../../host/mount-table.ts';
import { testTask } from '../../node/testing/services.ts';
import { FolderDatastore } from '../../storage/datastore/folder-datastore.ts';
import * as disks from '../../storage/hardware/disks/backing-disks.ts';
import { jobs } from '../../tasks/jobs/jobs.ts';
import { firstJob } from '../core/default-job.ts';
import { withOrigin } from '../core/origin.ts';
import { copyName } from '../keep/node-config/node-copy.ts';
import { defaultJobRemedy } from './default-job-storage.ts';
import { runBackup } from './run.ts';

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
  vi.spyOn(disks, 'isRemovableDisk').mockResolvedValue(false);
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

test('does not move to a removable disk', async () => {
  vi.spyOn(disks, 'isRemovableDisk').mockImplementation(async (name) => name === 'sdb');
  await add();
  expect([jobStorage(), await remedy()]).toEqual(['local', expect.stringContaining('removable disk')]);
});

/** Fills the backup folder of `d2` with one backup per maker, oldest first, and with empty files. */
async function fillFolder(makers: readonly string[], files: readonly string[]): Promise<void> {
  const dump = join(path, 'dump');
  await mkdir(dump);
  for (const [index, maker] of makers.entries()) {
    const backup = await new FolderDatastore(dump).begin({ type: 'ct', vmid: 100, time: 1e9 + index });
    const origin = maker === 'Ryokan' ? { job: 'default-backup', storage: 'backup' } : undefined;
    await backup.addBlob('pct.conf', Buffer.from(withOrigin('memory: 64\n', 'lxc', origin)));
    await backup.finish();
  }
  for (const file of files) await writeFile(join(dump, file), '');
}

test.each([
  ['the backups of Proxmox VE', ['Proxmox VE'], []],
  ['the backups of Proxmox VE and a later one of this node', ['Proxmox VE', 'Ryokan'], [copyName('pve1')]],
  ['the backups of another Ryokan host', ['Ryokan'], [copyName('other')]],
  ['an empty datastore of Proxmox Backup Server', [], ['.lock']],
])('does not move to a folder with %s', async (_title, makers, files) => {
  await fillFolder(makers, files);
  await add();
  expect([jobStorage(), await remedy()]).toEqual(['local', expect.stringContaining('another host')]);
});

test('moves to the folder that the node used before it was reinstalled', async () => {
  await fillFolder(['Ryokan'], [copyName('pve1')]);
  await add();
  expect(jobStorage()).toBe('d2');
});

test('returns to local while its storage is disabled', async () => {
  await add();
  await bed.call('PUT', '/storage/d2', { disable: 1 });
  expect(jobStorage()).toBe('local');
  await bed.call('PUT', '/storage/d2', { disable: 0 });
  expect(jobStorage()).toBe('d2');
});

test.each([
  ['writes to local with a warning', '', true],
  ['fails if the user has changed it', '\tbwlimit 1000\n', false],
])('while its storage is offline, the job %s', async (_title, change, usesLocal) => {
  await add();
  const { services } = bed;
  const text = `${services.store.get('jobs.cfg')?.text.trimEnd()}\n${change}`;
  await services.store.commit([], [{ path: 'jobs.cfg', text }]);
  const driver = services.storage.driver.bind(services.storage);
  vi.spyOn(services.storage, 'driver').mockImplementation((storage) =>
    storage === 'd2' ? Promise.reject(new Error('no disk')) : driver(storage),
  );
  const lines: string[] = [];
  const log = (line: unknown) => void lines.push(String(line));
  const request = { all: true, storage: 'd2', 'job-id': 'default-backup' };
  await runBackup(services, request, testTask({ user: 'root@pam', log, warn: log })).catch(log);
  expect(lines.join('\n')).toContain('no disk');
  expect(lines.some((line) => line.includes('new backup job: storage local'))).toBe(usesLocal);
});

test('encrypts on local with the key of its offline storage', async () => {
  await add({ deduplicate: 1, 'encryption-key': 'autogen' });
  const { services } = bed;
  await registerGuest(services.store, 'qemu', 'pve1', 100, 'memory: 64\n', 'test');
  const driver = services.storage.driver.bind(services.storage);
  vi.spyOn(services.storage, 'driver').mockImplementation((storage) =>
    storage === 'd2' ? Promise.reject(new Error('no disk')) : driver(storage),
  );
  const request = { all: true, storage: 'd2', 'job-id': 'default-backup' };
  await runBackup(services, request, testTask({ user: 'root@pam' }));
  expect(await services.storage.list('local', { content: 'backup', vmid: 100 })).toMatchObject([
    { encrypted: services.storage.config('d2').properties['encryption-key'] },
  ]);
});
