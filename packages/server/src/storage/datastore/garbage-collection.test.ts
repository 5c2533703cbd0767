/**
 * Tests that garbage collection and verification leave the chunks of intact backups alone.
 *
 * @module-tag safety
 */
import { mkdir, mkdtemp, rename, rm, symlink } from 'node:fs/promises';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { addChunk, type StoredBackup } from './datastore.ts';
import { FolderDatastore, type NewFolderBackup } from './folder-datastore.ts';
import { collectGarbage } from './garbage-collection.ts';
import { DynamicIndex, sha256 } from './index-file.ts';
import { listSnapshots, removeSnapshot } from './snapshots.ts';
import { verifyBackup } from './verify.ts';

let root: string;
beforeEach(async () => {
  root = await mkdtemp('/tmp/ryokan-collection-');
});
afterEach(() => rm(root, { recursive: true }));

const digestOf = (content: string) => sha256(Buffer.from(content)).toString('hex');

/** Stores one chunk. The backup has no index until `finish` is called. */
async function startBackup(vmid: number, content: string) {
  const backup = await new FolderDatastore(root).begin({ type: 'ct', vmid, time: 1000 });
  const files = await backup.beginIndex('root.tar');
  const index = new DynamicIndex();
  index.add((await addChunk(files, Buffer.from(content))).digest, content.length);
  return async (): Promise<NewFolderBackup> => {
    await files.finish(index);
    await backup.finish();
    return backup;
  };
}

const backUp = async (vmid: number, content: string) => (await startBackup(vmid, content))();
const open = ({ name }: NewFolderBackup) => new FolderDatastore(root).open(name);
const verify = (backup: StoredBackup) =>
  verifyBackup(backup, { upid: 'UPID:test', signal: new AbortController().signal, onProgress: () => {} });

test('does not complete a collection that another task is still moving chunks into', async () => {
  const early = await startBackup(100, 'early');
  const trash = join(root, '.trash', 'other-task');
  await mkdir(trash, { recursive: true });
  await collectGarbage(root);
  const finishLate = await startBackup(101, 'late');
  const { store } = await early();
  // The other task has found no index for this chunk, and is stopped before it records whom to wait for.
  await mkdir(trash, { recursive: true });
  await rename(store.path(digestOf('late')), join(trash, digestOf('late')));
  await collectGarbage(root);
  expect(await verify(await open(await finishLate()))).toEqual([]);
});

test('frees the chunks of an interrupted collection', async () => {
  const removed = await backUp(100, 'unused');
  await rm(removed.folder, { recursive: true });
  const trash = join(root, '.trash', 'interrupted');
  await mkdir(trash, { recursive: true });
  await rename(removed.store.path(digestOf('unused')), join(trash, digestOf('unused')));
  expect(await collectGarbage(root)).toMatchObject({ chunks: 1, waitsFor: [] });
  expect(await removed.store.collections()).toEqual([]);
});

test.each(['ct', 'ct/100'])('keeps the chunks of backups behind the symbolic link %s', async (link) => {
  const [kept, removed] = [await backUp(100, 'kept'), await backUp(101, 'removed')];
  await rename(join(root, link), join(root, '.elsewhere'));
  await symlink(join(root, '.elsewhere'), join(root, link));
  expect(await listSnapshots(root, 100)).toHaveLength(1);
  await removeSnapshot(root, removed.name);
  await collectGarbage(root);
  expect(await verify(await open(kept))).toEqual([]);
});

test('verification does not quarantine a chunk that a backup has repaired in the meantime', async () => {
  const old = await backUp(100, 'shared');
  await rm(old.store.path(digestOf('shared')));
  const opened = await open(old);
  const read = opened.chunk.bind(opened);
  let reads = 0;
  let repair: NewFolderBackup | undefined;
  opened.chunk = (digest) =>
    read(digest).finally(async () => {
      if (++reads === 2) repair = await backUp(101, 'shared');
    });
  await verify(opened);
  expect(repair && (await verify(await open(repair)))).toEqual([]);
});

test('waits for a running backup whose guest directory is a symbolic link', async () => {
  const removed = await backUp(101, 'removed');
  await mkdir(join(root, '.elsewhere'));
  await symlink(join(root, '.elsewhere'), join(root, 'ct/100'));
  const finish = await startBackup(100, 'running');
  await removeSnapshot(root, removed.name);
  await collectGarbage(root);
  expect(await verify(await open(await finish()))).toEqual([]);
});

test('does not wait for a backup whose removal was interrupted', async () => {
  const removed = await backUp(100, 'removed');
  // The directory makes the removal fail just after the manifest is gone.
  await mkdir(join(root, '.collect'));
  await expect(removeSnapshot(root, removed.name)).rejects.toThrow(/EISDIR/);
  await rm(join(root, '.collect'), { recursive: true });
  await removed.store.requestGarbageCollection();
  expect(await collectGarbage(root)).toMatchObject({ chunks: 1, waitsFor: [] });
});

test('backups with the same VMID that start at the same moment get separate directories', async () => {
  const contents = ['first', 'second', 'third'];
  const started = await Promise.all(contents.map((content) => startBackup(100, content)));
  const backups = [];
  for (const finish of started) backups.push(await finish());
  expect(await listSnapshots(root, 100)).toHaveLength(3);
  for (const [number, backup] of backups.entries()) {
    const [chunk] = DynamicIndex.decode(await (await open(backup)).index('root.tar.didx'));
    expect(chunk?.digest.toString('hex')).toBe(digestOf(contents[number] ?? ''));
  }
});
