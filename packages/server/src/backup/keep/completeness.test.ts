/**
 * Tests that no backup is removed in favor of a newer one that is incomplete.
 *
 * @module-tag safety
 */
import { randomBytes } from 'node:crypto';
import { cp, mkdir, readFile, rm, stat, truncate, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { readableSize } from '@ryokan/api/display/readable-size.ts';
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { Testbed } from '../../api/handlers/storage/testing/storage-testbed.ts';
import { registerGuest } from '../../guests/core/guest-store.ts';
import { run } from '../../host/process/exec.ts';
import { testTask } from '../../node/testing/services.ts';
import { attributeConfirmed, readBackups } from '../../reclaim/backups.ts';
import { backupLogOf } from '../../storage/core/backup-log.ts';
import { ChunkStore } from '../../storage/datastore/chunk-store.ts';
import { addChunk } from '../../storage/datastore/datastore.ts';
import { DynamicIndex, sha256 } from '../../storage/datastore/index-file.ts';
import { backupsCheck } from '../check/health/backups.ts';
import { updateBackupState } from '../core/guest-state.ts';
import { backupStrategies } from '../strategies.ts';
import { BackupInventory } from './backup-inventory.ts';
import { findLack, latestIncomplete, latestUnchanged } from './completeness.ts';
import { markedBackups, pruneBackups } from './prune.ts';

// Each backup syncs many files, which is slow on a busy disk.
vi.setConfig({ testTimeout: 60_000 });

const config = 'hostname: web\nmeta: ctime=1,rtime=1,uid=a\n';
const keepLast = { 'keep-last': 1 };
let bed: Testbed;
let dump: string;

beforeEach(async () => {
  bed = await Testbed.make();
  await bed.services.storage.driver('local');
  dump = join(bed.services.paths.storage, 'dump');
  await mkdir(dump, { recursive: true });
  await registerGuest(bed.services.store, 'lxc', 'pve1', 100, config, 'test');
});
afterEach(() => bed.cleanup());

/** Files that have just been written are not indexed. */
const settle = () => sleep(50);

async function writeArchive(day: number, extension: string, bytes = 1_500_000): Promise<string> {
  const tree = join(bed.root, 'tree');
  await mkdir(join(tree, 'etc/vzdump'), { recursive: true });
  await writeFile(join(tree, 'etc/vzdump/pct.conf'), config);
  await writeFile(join(tree, 'data'), randomBytes(bytes));
  const path = join(dump, `vzdump-lxc-100-2026_01_0${day}-00_00_00.${extension}`);
  await run('tar', ['-caf', path, '-C', tree, './etc/vzdump/pct.conf', './data']);
  await settle();
  return path;
}

async function writeLog(path: string): Promise<void> {
  const size = readableSize((await stat(path)).size);
  await writeFile(backupLogOf(path), `creating vzdump archive '${path}'\narchive file size: ${size}\n`);
}

async function writeDeduplicated(day: number): Promise<string> {
  const { datastore } = await bed.services.storage.driver('local');
  const backup = await datastore?.begin({ type: 'ct', vmid: 100, time: 1_767_225_600 + day * 86_400 });
  if (!backup) throw new Error('no datastore');
  await backup.addBlob('pct.conf', Buffer.from(config));
  const [files, index, content] = [await backup.beginIndex('root.pxar'), new DynamicIndex(), `day ${day}`];
  index.add((await addChunk(files, Buffer.from(content))).digest, content.length);
  await files.finish(index);
  await backup.finish();
  await settle();
  return join(dump, backup.name);
}

const chunkOf = (day: number) => new ChunkStore(dump).path(sha256(Buffer.from(`day ${day}`)).toString('hex'));
const listed = () => bed.services.storage.list('local', { content: 'backup' });

/** Returns how many backups the previews of the storage and of the guest remove. */
async function previews(): Promise<number[]> {
  const counts: number[] = [];
  for (const filter of [{}, { vmid: 100 }]) {
    const marked = await markedBackups(bed.services.storage, 'local', keepLast, filter);
    counts.push(marked.filter(({ mark }) => mark === 'remove').length);
  }
  return counts;
}

async function prune() {
  const warnings: string[] = [];
  const warn = (line: unknown) => void warnings.push(String(line));
  const task = testTask({ log() {}, warn, signal: new AbortController().signal });
  await pruneBackups(bed.services.storage, 'local', keepLast, { vmid: 100 }, task);
  return { remaining: (await listed()).length, warnings };
}

/** Checks the newest backup as a prune would. */
async function confirm() {
  const { volid = '', version } = (await listed()).at(-1) ?? {};
  return findLack(bed.services.storage, { volid, version }, 'chunks');
}

const keptWith = (text: string) => ({ remaining: 2, warnings: [expect.stringContaining(text)] });

test('says why it reads a large archive that is new to the node', async () => {
  await writeArchive(1, 'tar');
  await writeArchive(2, 'tar', 40_000_000);
  const lines: string[] = [];
  const task = testTask({
    log: (line) => void lines.push(String(line)),
    signal: new AbortController().signal,
  });
  await pruneBackups(bed.services.storage, 'local', keepLast, { vmid: 100 }, task);
  expect(lines[0]).toMatch(/^reading '.*02-00_00_00.tar' .* to confirm that it is complete/);
});

test('keeps the older backup if the newest lacks an index file', async () => {
  await writeDeduplicated(1);
  const newest = await writeDeduplicated(2);
  expect(await previews()).toEqual([1, 1]);
  await rm(join(newest, 'root.pxar.didx'));
  expect(await previews()).toEqual([0, 0]);
  expect(await prune()).toEqual(keptWith("incomplete: 'root.pxar.didx' is missing"));
});

test.each([
  ['deleted', (path: string) => rm(path)],
  ['emptied', (path: string) => truncate(path)],
  ['shortened', async (path: string) => truncate(path, (await stat(path)).size - 2)],
])('keeps the older backup if a chunk of the newest was %s, until the next backup', async (_title, lose) => {
  for (const day of [1, 2]) await writeDeduplicated(day);
  await lose(chunkOf(2));
  expect(await prune()).toEqual(keptWith('is incomplete'));
  await writeDeduplicated(3);
  expect(await prune()).toEqual({ remaining: 1, warnings: [] });
});

test('counts a backup whose chunks were copied without their times', async () => {
  for (const day of [1, 2]) await writeDeduplicated(day);
  await writeFile(chunkOf(2), await readFile(chunkOf(2)));
  expect(await prune()).toEqual({ remaining: 1, warnings: [] });
});

test.each([
  ['tar.zst', 'was accepted before', 1_500_000],
  ['tar', 'was accepted before', 1_500_000],
  ['tar.gz', 'is new to the node', 1_500_000],
  ['tar', 'is new to the node', 1_500_000],
  ['tar.zst', 'is new to the node', 40_000_000],
])(
  'keeps the older backup if the newest %s %s, and zeros have replaced its end',
  async (extension, state, bytes) => {
    await writeArchive(1, extension);
    const newest = await writeArchive(2, extension, bytes);
    if (state === 'was accepted before') expect(await confirm()).toBeUndefined();
    const { size } = await stat(newest);
    // An interrupted copy leaves such a file if it has allocated the whole size first.
    for (const length of [1024 ** 2, size]) await truncate(newest, length);
    expect(await prune()).toEqual(keptWith('the end of the archive is missing'));
  },
);

test.each(['tar.gz', 'tar.lzo', 'tar'])(
  'keeps the older backup while a %s archive is still being copied, and removes it afterwards',
  async (extension) => {
    await writeArchive(1, extension);
    const newest = await writeArchive(2, extension);
    const content = await readFile(newest);
    await truncate(newest, 1024 ** 2);
    await previews();
    expect(await prune()).toEqual(keptWith('the end of the archive is missing'));
    await writeFile(newest, content);
    expect(await prune()).toEqual({ remaining: 1, warnings: [] });
  },
);

test('does not read an archive again that it has confirmed', async () => {
  await writeArchive(1, 'tar.gz');
  await confirm();
  const read = vi.spyOn(backupStrategies.lxc, 'readToEnd');
  onTestFinished(() => read.mockRestore());
  expect([await confirm(), read.mock.calls.length]).toEqual([undefined, 0]);
});

test('skips a guest whose newest backup cannot be checked, without calling it incomplete', async () => {
  await writeDeduplicated(1);
  const index = join(await writeDeduplicated(2), 'root.pxar.didx');
  await rm(index);
  await mkdir(index);
  expect(await prune()).toEqual(keptWith('cannot be read'));
});

test.each([
  ['tar.gz', 'the index'],
  ['tar.gz', 'its log'],
  ['tar.zst', 'the index'],
  ['tar.zst', 'its format'],
  ['tar', 'its format'],
])('keeps the older backup if the newest %s is shorter than %s says', async (extension, source) => {
  await writeArchive(1, extension);
  const newest = await writeArchive(2, extension);
  if (source === 'the index') expect(await confirm()).toBeUndefined();
  if (source === 'its log') await writeLog(newest);
  await truncate(newest, 1024 ** 2);
  expect(await previews()).toEqual([0, 0]);
  expect(await prune()).toEqual(keptWith('the end of the archive is missing'));
});

test.each(['tar.zst', 'tar.gz'])('counts a %s archive that a smaller one has replaced', async (extension) => {
  await writeArchive(1, extension);
  await writeLog(await writeArchive(2, extension));
  await previews();
  await writeArchive(2, extension, 500_000);
  expect(await prune()).toEqual({ remaining: 1, warnings: [] });
});

test('does not treat an incomplete backup as the last usable one when space is reclaimed', async () => {
  for (const day of [1, 2, 3]) await writeDeduplicated(day);
  await rm(chunkOf(3));
  const volumes = await listed();
  const read = await readBackups(bed.services, 'local', volumes, new AbortController().signal);
  const backups = await attributeConfirmed(bed.services, volumes, read, 'chunks');
  expect(backups.map(({ isLast }) => isLast)).toEqual([false, true, false]);
});

test('previews no removal once an index file of the newest backup has been truncated in place', async () => {
  for (const day of [1, 2]) await writeDeduplicated(day);
  const newest = await writeDeduplicated(3);
  expect(await previews()).toEqual([2, 2]);
  await truncate(join(newest, 'root.pxar.didx'), 100);
  const volumes = await listed();
  const read = await readBackups(bed.services, 'local', volumes, new AbortController().signal);
  const backups = await attributeConfirmed(bed.services, volumes, read, 'changed-files');
  expect(backups.map(({ isLast }) => isLast)).toEqual([false, true, false]);
  expect(await previews()).toEqual([0, 0]);
});

test('applies the rules to the other archives if the config of the newest cannot be read', async () => {
  for (const day of [1, 2]) await writeArchive(day, 'tar.zst');
  await truncate(await writeArchive(3, 'tar.zst'), 100);
  expect(await prune()).toEqual(keptWith('is exempt from retention'));
  expect((await listed()).map(({ volid }) => volid).join()).not.toContain('2026_01_01');
});

/** Records the newest backup as the result of a job, and returns a function that reports whether it counts as damaged. */
async function watchNewest() {
  const { store } = bed.services;
  const text = 'vzdump: job\n\tschedule daily\n\tall 1\n\tstorage local\n';
  const { volid = '', ctime: time = 0 } = (await listed()).at(-1) ?? {};
  vi.useFakeTimers({ toFake: ['Date'], now: (time + 60) * 1000 });
  onTestFinished(() => void vi.useRealTimers());
  await store.commit([], [{ path: 'jobs.cfg', text }]);
  const destinations = { local: { storedAt: time } };
  await updateBackupState(store, 100, { backup: { time, volume: volid }, destinations });
  const inventory = new BackupInventory(bed.services);
  const guests = () => [{ vmid: 100, node: 'pve1', template: false, rtime: 0 }];
  return async () => {
    const state = (await inventory.statesOf([100], new AbortController().signal)).get(100);
    const findings = await backupsCheck(store, guests, inventory).run();
    // Other nodes learn of the damage from the content of the storage.
    const content = await bed.call('GET', '/nodes/pve1/storage/local/content');
    return [
      state?.listed?.local?.damaged === volid && state.backup?.volume !== volid,
      findings.some((finding) => String(finding.text).includes('damaged')),
      JSON.stringify(content).includes('"damaged":1'),
    ];
  };
}

const [intact, damaged] = [Array(3).fill(false), Array(3).fill(true)];

test.each([
  ['index file', async (day: number) => join(await writeDeduplicated(day), 'root.pxar.didx')],
  ['archive', (day: number) => writeArchive(day, 'tar.zst')],
])('reports the newest backup as damaged while its %s is truncated', async (_title, write) => {
  await write(1);
  const path = await write(2);
  const [reports, content] = [await watchNewest(), await readFile(path)];
  expect(await reports()).toEqual(intact);
  await truncate(path, 100);
  await settle();
  expect(await reports()).toEqual(damaged);
  await writeFile(path, content);
  expect(await reports()).toEqual(intact);
});

test('reports a chunk that a prune found missing, until the chunk is back', async () => {
  for (const day of [1, 2]) await writeDeduplicated(day);
  const [reports, content] = [await watchNewest(), await readFile(chunkOf(2))];
  await rm(chunkOf(2));
  await prune();
  expect(await previews()).toEqual([0, 0]);
  expect(await reports()).toEqual(damaged);
  await writeFile(chunkOf(2), content);
  expect(await reports()).toEqual(intact);
});

test('finds the one truncated backup among those of many guests', async () => {
  const first = await writeDeduplicated(1);
  for (let vmid = 101; vmid < 130; vmid++)
    await cp(first, first.replace('/ct/100/', `/ct/${vmid}/`), { recursive: true });
  await settle();
  const incomplete = async () => [
    ...(await latestIncomplete(bed.services.storage, 'local', await listed(), { budgetMs: Infinity })),
  ];
  expect(await incomplete()).toEqual([]);
  await truncate(join(first, 'root.pxar.didx'), 100);
  await settle();
  const unchanged = [...(await latestUnchanged(bed.services.storage, 'local', await listed()))];
  expect(unchanged).toHaveLength(29);
  expect(unchanged.join()).not.toContain('ct/100/');
  expect(await incomplete()).toEqual([expect.stringContaining('ct/100/')]);
});
