/**
 * Tests backups on a folder and a bucket that lose objects.
 *
 * @module-tag safety
 */
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { copyBackup } from '../copy.ts';
import type { Datastore } from '../datastore.ts';
import { FolderDatastore } from '../folder-datastore.ts';
import { sha256 } from '../index-file.ts';
import { chunkKey } from '../s3/layout.ts';
import {
  archiveFile,
  backUp,
  MemoryObjects,
  restore,
  siteOn,
  writeBackup,
} from '../s3/testing/bucket-testbed.ts';
import { listSnapshots, removeSnapshot, type SnapshotInfo } from '../snapshots.ts';

let root: string;
let bucket: MemoryObjects;
beforeEach(async () => {
  root = await mkdtemp(join(tmpdir(), 'ryokan-lost-data-'));
  bucket = new MemoryObjects();
});
afterEach(() => rm(root, { recursive: true }));

const chunkOf = (content: string) => chunkKey(sha256(Buffer.from(content)).toString('hex'));
const nothing = { found: [], known: [], repaired: [], unchecked: [] };

interface Subject {
  readonly store: Datastore;
  lose(path: string): Promise<void>;
  list(): Promise<SnapshotInfo[]>;
  remove(name: string): Promise<void>;
}

const subjects = {
  folder: (): Subject => ({
    store: new FolderDatastore(root),
    lose: (path) => rm(join(root, path)),
    list: () => listSnapshots(root),
    remove: (name) => removeSnapshot(root, name),
  }),
  bucket(): Subject {
    const store = siteOn(bucket, undefined, { indexCache: { folder: root, minFreeBytes: 0 } });
    return {
      store,
      lose: (path) => bucket.remove(path),
      list: () => store.list(),
      remove: (name) => store.remove(name),
    };
  },
};

describe.each(Object.entries(subjects))('a %s that loses objects', (_kind, createSubject) => {
  test('gets a lost chunk again from the next backup, which repairs the previous one', async () => {
    const { store, lose } = createSubject();
    const first = await backUp(store, ['one', 'two']);
    await lose(chunkOf('one'));
    const next = await writeBackup(store, ['one', 'two']);
    await next.finish();
    expect(next.hasFoundLoss).toBe(true);
    for (const name of [first, next.name]) expect(await restore(store, name)).toEqual(['one', 'two']);
  });

  test('gets a lost chunk again from the next copy', async () => {
    const { store, lose } = createSubject();
    const source = siteOn(new MemoryObjects());
    const stored = await source.open(await backUp(source, ['one']));
    await backUp(store, ['one']);
    await lose(chunkOf('one'));
    const copy = await store.begin({ type: 'ct', vmid: 100, time: 2000 });
    await copyBackup(stored, copy, { signal: new AbortController().signal, onProgress() {} });
    expect(await restore(store, copy.name)).toEqual(['one']);
  });

  test.each(['inherited', 'new'])(
    'fails a backup whose %s chunk disappears while it runs',
    async (content) => {
      const { store, lose } = createSubject();
      await backUp(store, ['inherited']);
      const running = await writeBackup(store, ['inherited', 'new']);
      await lose(chunkOf(content));
      await expect(running.finish()).rejects.toThrow(/disappeared/);
      running.close();
    },
  );

  test('marks exactly the backups that need a lost chunk, until it is stored again', async () => {
    const { store, lose, list } = createSubject();
    const damaged = [await backUp(store, ['one', 'two'])];
    await backUp(store, ['two']);
    damaged.push(await backUp(store, ['one'], { vmid: 200 }));
    const marked = async () =>
      (await list()).filter(({ verified }) => verified === 'failed').map(({ name }) => name);
    expect(await store.findLostData?.()).toEqual(nothing);
    await lose(chunkOf('one'));
    expect(await store.findLostData?.()).toEqual({ ...nothing, found: damaged });
    expect(await marked()).toEqual(damaged);
    expect(await store.findLostData?.()).toEqual({ ...nothing, known: damaged });
    await backUp(store, ['one'], { vmid: 300 });
    expect(await store.findLostData?.()).toEqual({ ...nothing, repaired: damaged });
    expect(await marked()).toEqual([]);
  });

  test.each([archiveFile, 'pct.conf.blob', 'index.json.blob'])(
    'reports a backup that has lost %s',
    async (file) => {
      const { store, lose, list } = createSubject();
      const backup = await writeBackup(store, ['one'], { time: Math.floor(Date.now() / 1000) });
      await backup.addBlob('pct.conf', Buffer.from('hostname: a\n'));
      await backup.finish();
      await store.writeLog(backup.name, 'done\n');
      await lose(`${backup.name}/${file}`);
      expect(await store.findLostData?.()).toEqual({ ...nothing, found: [backup.name] });
      expect((await list()).map(({ verified, unreadable }) => verified ?? unreadable)).toEqual([
        file === 'index.json.blob' ? 'it has no manifest' : 'failed',
      ]);
    },
  );

  test('does not report a running backup or a removed one', async () => {
    const { store, remove } = createSubject();
    const removed = await backUp(store, ['one']);
    const running = await writeBackup(store, ['two']);
    await remove(removed);
    await store.collect?.();
    expect(await store.findLostData?.()).toEqual(nothing);
    running.close();
  });
});

test('does not mark or recreate a backup that is removed and collected during the check', async () => {
  const other = siteOn(bucket);
  const name = await backUp(other, ['one']);
  await bucket.remove(chunkOf('one'));
  const store = siteOn(bucket, (request) => request === `GET ${chunkOf('one')}` && other.remove(name));
  expect(await store.findLostData()).toEqual(nothing);
  expect(await bucket.list('ct/')).toEqual([]);
});

test('does not take a failed read for a loss, and still checks the other backups', async () => {
  const other = siteOn(bucket);
  const [unreadable, damaged] = [await backUp(other, ['one']), await backUp(other, ['two'])];
  for (const content of ['one', 'two']) await bucket.remove(chunkOf(content));
  const store = siteOn(
    bucket,
    (request) => request === `GET ${chunkOf('one')}` && Promise.reject(new Error('403')),
  );
  expect(await store.findLostData()).toMatchObject({ found: [damaged], unchecked: [{ name: unreadable }] });
  expect((await other.list()).map(({ verified }) => verified)).toEqual([undefined, 'failed']);
});

test('lists the bucket instead of asking for each of many chunks, and uploads the lost and the archived one', async () => {
  const contents = Array.from({ length: 300 }, (_, number) => `chunk ${number}`);
  await backUp(
    siteOn(bucket, () => {}),
    contents,
  );
  await bucket.remove(chunkOf('chunk 1'));
  bucket.archive(chunkOf('chunk 2'));
  const requests: string[] = [];
  await backUp(
    siteOn(bucket, (request) => requests.push(request)),
    contents,
  );
  expect(requests.filter((request) => request.startsWith('PUT .chunks'))).toEqual(
    ['chunk 1', 'chunk 2'].map((content) => `PUT ${chunkOf(content)}`),
  );
  expect(requests.length).toBeLessThan(50);
});

test('checks an intact bucket without downloading the indexes that it has seen', async () => {
  const requests: string[] = [];
  const store = siteOn(bucket, (request) => requests.push(request), {
    indexCache: { folder: root, minFreeBytes: 0 },
  });
  await backUp(store, ['one']);
  await store.findLostData();
  requests.length = 0;
  await store.findLostData();
  expect(requests.filter((request) => /^(GET .*(idx|chunks)|PUT)/.test(request))).toEqual([]);
});

test('pauses after a slow check, unless the next one is forced', async () => {
  const store = new FolderDatastore(root);
  const name = await backUp(store, ['one']);
  let nowMs = 0;
  const clock = vi.spyOn(performance, 'now').mockImplementation(() => (nowMs += 10_000));
  onTestFinished(() => clock.mockRestore());
  await store.findLostData();
  clock.mockRestore();
  await rm(join(root, chunkOf('one')));
  expect(await store.findLostData()).toEqual(nothing);
  expect(await store.findLostData({ isForced: true })).toMatchObject({ found: [name] });
  expect(await store.findLostData()).toMatchObject({ known: [name] });
});

test('does not write to a datastore of Proxmox Backup Server', async () => {
  const store = new FolderDatastore(root);
  const manifest = join(root, await backUp(store, ['one']), 'index.json.blob');
  const before = await readFile(manifest);
  await rm(join(root, chunkOf('one')));
  await writeFile(join(root, '.lock'), '');
  await store.findLostData();
  expect(await readFile(manifest)).toEqual(before);
});
