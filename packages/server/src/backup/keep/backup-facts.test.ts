/**
 * Tests what the index of backups saves, that it notices the writes of others, and that no removal relies on it alone.
 *
 * @module-tag safety
 */
import fs from 'node:fs';
import { mkdir, readdir, rename, rm, symlink, writeFile } from 'node:fs/promises';
import { syncBuiltinESMExports } from 'node:module';
import { basename, dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { Testbed } from '../../api/handlers/storage/testing/storage-testbed.ts';
import { registerGuest } from '../../guests/core/guest-store.ts';
import { run } from '../../host/process/exec.ts';
import { createStorageManager } from '../../storage/core/configured-storages.ts';
import { addChunk } from '../../storage/datastore/datastore.ts';
import { DynamicIndex } from '../../storage/datastore/index-file.ts';
import { changeManifest } from '../../storage/datastore/snapshots.ts';
import { requestedUpkeep } from '../../storage/datastore/space/upkeep.ts';
import { backupStrategies } from '../strategies.ts';
import { BackupInventory } from './backup-inventory.ts';

// Each backup syncs many files, which is slow on a busy disk.
vi.setConfig({ testTimeout: 60_000 });

const api = '/nodes/pve1/storage/local';
const keepLast = { 'prune-backups': 'keep-last=1' };
let bed: Testbed;
let dump: string;

beforeEach(async () => {
  bed = await Testbed.make({
    'bob@pve': { '/storage/local': ['Datastore.AllocateSpace'], '/vms/100': ['VM.Backup'] },
  });
  await bed.services.storage.driver('local');
  dump = join(bed.services.paths.storage, 'dump');
  await mkdir(dump, { recursive: true });
  for (const vmid of [100, 101])
    await registerGuest(bed.services.store, 'lxc', 'pve1', vmid, configOf(`g${vmid}`), 'test');
});
afterEach(async () => {
  vi.restoreAllMocks();
  syncBuiltinESMExports();
  await bed.cleanup();
});

const configOf = (uid: string) => `hostname: web\nmeta: ctime=1,rtime=1,uid=${uid}\n`;
/** Files that have just been written are not indexed. */
const settle = () => sleep(50);

async function writeArchive(vmid: number, day: number, uid = `g${vmid}`): Promise<string> {
  const tree = join(bed.root, 'tree');
  await mkdir(join(tree, 'etc/vzdump'), { recursive: true });
  await writeFile(join(tree, 'etc/vzdump/pct.conf'), configOf(uid));
  const path = join(dump, `vzdump-lxc-${vmid}-2026_01_0${day}-00_00_00.tar`);
  await run('tar', ['-cf', path, '-C', tree, './etc/vzdump/pct.conf']);
  await settle();
  return path;
}

async function writeDeduplicated(vmid: number, day: number): Promise<string> {
  const { datastore } = await bed.services.storage.driver('local');
  const backup = await datastore?.begin({ type: 'ct', vmid, time: 1_767_225_600 + day * 86_400 });
  if (!backup) throw new Error('no datastore');
  await backup.addBlob('pct.conf', Buffer.from(configOf(`g${vmid}`)));
  const [files, index, content] = [await backup.beginIndex('root.tar'), new DynamicIndex(), `${vmid} ${day}`];
  index.add((await addChunk(files, Buffer.from(content))).digest, content.length);
  await files.finish(index);
  await backup.finish();
  await settle();
  return join(dump, backup.name);
}

const countScans = () => vi.spyOn(backupStrategies.lxc.restorer, 'readConfig');

/** Returns a function that returns the files of backups that have been read since its last call. */
function watchReads(): () => string[] {
  const spy = vi.spyOn(fs.promises, 'readFile');
  syncBuiltinESMExports();
  return () => {
    const paths = spy.mock.calls.map(([path]) => String(path)).filter((path) => path.startsWith(dump));
    spy.mockClear();
    return paths;
  };
}

/** Returns the marks, newest first. */
async function preview(user?: string): Promise<string[]> {
  const { data } = await bed.call('GET', `${api}/prunebackups`, keepLast, user ? { user } : {});
  return (data as { mark: string }[]).map(({ mark }) => mark);
}

const listed = () => bed.services.storage.list('local', { content: 'backup' });

test('scans an archive once for all previews and prunes', async () => {
  for (const day of [1, 2]) await writeArchive(100, day);
  const scans = countScans();
  expect([await preview(), await preview()]).toEqual([
    ['keep', 'remove'],
    ['keep', 'remove'],
  ]);
  await bed.task('DELETE', `${api}/prunebackups`, keepLast);
  expect(await listed()).toHaveLength(1);
  expect(scans).toHaveBeenCalledTimes(2);
});

test('reads no backup for a preview that its caller may not see', async () => {
  for (const vmid of [100, 101]) for (const day of [1, 2]) await writeArchive(vmid, day);
  const scans = countScans();
  expect(await preview('bob@pve')).toEqual(['keep', 'remove']);
  expect(scans.mock.calls.map(([path]) => basename(String(path)).slice(0, 14))).toEqual([
    'vzdump-lxc-100',
    'vzdump-lxc-100',
  ]);
});

test('notices that another host has overwritten an archive with one of the same size', async () => {
  for (const day of [1, 2]) await writeArchive(100, day);
  expect(await preview()).toEqual(['keep', 'remove']);
  await writeArchive(100, 2, 'else');
  expect(await preview()).toEqual(['keep', 'keep']);
});

test('does not prune because of an archive whose content no longer matches the index', async () => {
  const [old] = [await writeArchive(100, 1), await writeArchive(100, 2)];
  await preview();
  // The listing stays the same, as with decay or with the attribute cache of an NFS client.
  vi.spyOn(bed.services.storage, 'list').mockResolvedValue(await listed());
  await writeArchive(100, 2, 'else');
  expect(await preview()).toEqual(['keep', 'remove']);
  await bed.task('DELETE', `${api}/prunebackups`, keepLast);
  expect(fs.existsSync(old)).toBe(true);
});

test('does not prune because of an indexed backup whose config has been damaged', async () => {
  const [old, newest] = [await writeDeduplicated(100, 1), await writeDeduplicated(100, 2)];
  expect(await preview()).toEqual(['keep', 'remove']);
  await writeFile(join(newest, 'pct.conf.blob'), 'damaged');
  await bed.task('DELETE', `${api}/prunebackups`, keepLast);
  expect(fs.existsSync(old)).toBe(true);
  expect(await preview()).toEqual(['keep', 'keep']);
});

test('reads no file for a repeated preview, and only the affected guest for a prune', async () => {
  for (const [vmid, day] of [
    [100, 1],
    [100, 2],
    [101, 1],
  ] as const)
    await writeDeduplicated(vmid, day);
  const reads = watchReads();
  await preview();
  expect(reads()).not.toEqual([]);
  expect(await preview()).toContain('remove');
  expect(reads()).toEqual([]);
  await bed.task('DELETE', `${api}/prunebackups`, keepLast);
  const blobs = reads().filter((path) => path.endsWith('.blob'));
  expect(new Set(blobs.map((path) => path.split('/').at(-3)))).toEqual(new Set(['100']));
});

test('lists what others have added, protected, verified, overwritten and removed', async () => {
  const folders: string[] = [];
  for (const day of [1, 2, 3, 4]) folders.push(await writeDeduplicated(100, day));
  const [marked = '', failed = '', corrupt = '', removed = ''] = folders;
  await listed();
  await writeFile(join(marked, '.protected'), '');
  await changeManifest(failed, { verify_state: { state: 'failed' } });
  await writeFile(join(corrupt, 'index.json.blob'), 'x');
  await rm(removed, { recursive: true });
  await writeDeduplicated(101, 1);
  expect(await listed()).toMatchObject([
    { protected: true },
    { verified: 'failed' },
    { unreadable: expect.any(String) },
    { vmid: 101 },
  ]);
});

test('lists the backups behind a symbolic link, and indexes the others while a backup is running', async () => {
  const linked = dirname(await writeDeduplicated(100, 1));
  await rename(linked, join(bed.root, 'elsewhere'));
  await symlink(join(bed.root, 'elsewhere'), linked);
  const finished = await writeDeduplicated(101, 1);
  await mkdir(join(dump, 'ct/101/2026-02-01T00:00:00Z'));
  await listed();
  const reads = watchReads();
  expect(await listed()).toMatchObject([{ vmid: 100 }, { vmid: 101 }]);
  expect(reads().filter((path) => path.startsWith(finished))).toEqual([]);
});

test('reads the notes of many archives once, until they change', async () => {
  const pathOf = (vmid: number) => join(dump, `vzdump-lxc-${vmid}-2026_01_01-00_00_00.tar`);
  for (let vmid = 100; vmid < 160; vmid++)
    for (const suffix of ['', '.notes']) await writeFile(pathOf(vmid) + suffix, 'old');
  await settle();
  await listed();
  await writeFile(`${pathOf(100)}.notes`, 'new');
  await writeFile(`${pathOf(100)}.protected`, '');
  const reads = watchReads();
  const volumes = await listed();
  expect(volumes.filter(({ notes }) => notes === 'old')).toHaveLength(59);
  expect(volumes.filter(({ notes }) => notes === 'new')).toMatchObject([{ vmid: 100, protected: true }]);
  expect(reads()).toEqual([`${pathOf(100)}.notes`]);
});

test('replaces a damaged index file, and shares the new one between storage managers', async () => {
  await writeDeduplicated(100, 1);
  await writeFile(bed.services.paths.backupIndex, 'not a database'.repeat(100));
  const volumes = await listed();
  expect(volumes).toHaveLength(1);
  const reads = watchReads();
  const other = createStorageManager({ ...bed.services, node: 'pve1' });
  expect(await other.list('local', { content: 'backup' })).toEqual(volumes);
  expect(reads()).toEqual([]);
});

test('reads only the backups of one guest for its state', async () => {
  const own = await writeDeduplicated(100, 1);
  await writeDeduplicated(101, 1);
  const reads = watchReads();
  const states = await new BackupInventory(bed.services).statesOf([100], new AbortController().signal);
  expect(states.get(100)?.backup?.volume).toContain('ct/100/');
  expect(reads().filter((path) => !path.startsWith(own))).toEqual([]);
});

test.each([
  ['in a separate task if it has plenty of space', 0.5, ['local']],
  ['at once if it is nearly full', 0.05, []],
])('frees the space of a backup in a large datastore %s', async (_title, freeShare, pending) => {
  const { storage } = bed.services;
  const [removed, other] = [await writeDeduplicated(100, 1), await writeDeduplicated(101, 1)];
  for (let vmid = 200; vmid < 401; vmid++) await mkdir(join(dump, `ct/${vmid}`));
  vi.spyOn(storage, 'availableBytes').mockResolvedValue((await storage.usage('local')).total * freeShare);
  const chunks = async () =>
    (await readdir(join(dump, '.chunks'), { recursive: true })).filter((name) => name.length > 64);
  const upkeep = requestedUpkeep(bed.services);
  const reads = watchReads();
  await bed.task(
    'DELETE',
    `${api}/content/${encodeURIComponent(`local:backup/${removed.slice(dump.length + 1)}`)}`,
  );
  expect(reads().some((path) => path.startsWith(other))).toBe(pending.length === 0);
  const due = await upkeep.pending();
  expect(due.map(({ id }) => id)).toEqual(pending);
  for (const work of due) await upkeep.resume(work, new AbortController().signal);
  await bed.tasks.at(-1)?.ended;
  expect(await chunks()).toHaveLength(1);
  expect(await upkeep.pending()).toEqual([]);
});
