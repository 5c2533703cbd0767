/**
 * Tests that no backup is removed in favor of a newer one that is incomplete.
 *
 * @module-tag safety
 */
import { randomBytes } from 'node:crypto';
import { mkdir, rm, stat, truncate, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { readableSize } from '@ryokan/api/display/readable-size.ts';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { Testbed } from '../../api/handlers/storage/testing/storage-testbed.ts';
import { registerGuest } from '../../guests/core/guest-store.ts';
import { run } from '../../host/process/exec.ts';
import { testTask } from '../../node/testing/services.ts';
import { attributeConfirmed, readBackups } from '../../reclaim/backups.ts';
import { backupLogOf } from '../../storage/core/backup-log.ts';
import { ChunkStore } from '../../storage/datastore/chunk-store.ts';
import { addChunk } from '../../storage/datastore/datastore.ts';
import { DynamicIndex, sha256 } from '../../storage/datastore/index-file.ts';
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

const keptWith = (text: string) => ({ remaining: 2, warnings: [expect.stringContaining(text)] });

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
])('keeps the older backup if a chunk of the newest was %s, until the next backup', async (_title, lose) => {
  for (const day of [1, 2]) await writeDeduplicated(day);
  await lose(chunkOf(2));
  expect(await prune()).toEqual(keptWith('is incomplete'));
  await writeDeduplicated(3);
  expect(await prune()).toEqual({ remaining: 1, warnings: [] });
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
  if (source === 'the index') expect(await previews()).toEqual([1, 1]);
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
