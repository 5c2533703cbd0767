/**
 * Tests that backups are flushed on a network file system, where only fsync on a writable handle has an effect.
 *
 * @module-tag safety
 */
import fs, { readFileSync, readlinkSync } from 'node:fs';
import { type FileHandle, mkdtemp, open, rm, utimes, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { CompressedFile } from '../../backup/core/compress.ts';
import { newRecoveryKey, sealFile } from '../../backup/keep/node-config/sealed-file.ts';
import { copyFile } from '../sources/uploads/staging.ts';
import { isLocalFileSystem } from './chunk-files.ts';
import { ChunkStore } from './chunk-store.ts';
import { addChunk } from './datastore.ts';
import { FolderDatastore } from './folder-datastore.ts';
import { DynamicIndex } from './index-file.ts';
import { protectSnapshot } from './snapshots.ts';

let root: string;
/** Names of the files that were synced through a writable handle. */
let flushed: string[];

beforeEach(async () => {
  root = await mkdtemp(join(tmpdir(), 'ryokan-flush-'));
  flushed = [];
  const handle = await open(root);
  await handle.close();
  vi.spyOn(Object.getPrototypeOf(handle) as FileHandle, 'sync').mockImplementation(async function (
    this: FileHandle,
  ) {
    if (/^flags:\s+\d*[12]$/m.test(readFileSync(`/proc/self/fdinfo/${this.fd}`, 'utf8')))
      flushed.push(basename(readlinkSync(`/proc/self/fd/${this.fd}`)));
  });
  vi.spyOn(ChunkStore.prototype, 'isLocal').mockResolvedValue(false);
});
afterEach(async () => {
  vi.restoreAllMocks();
  await rm(root, { recursive: true });
});

async function startBackup() {
  const backup = await new FolderDatastore(root).begin({ type: 'ct', vmid: 100, time: 1000 });
  const files = await backup.beginIndex('root.tar');
  const { digest } = await addChunk(files, Buffer.from('one'));
  const index = new DynamicIndex();
  index.add(digest, 3);
  await files.finish(index);
  return { backup, digest: digest.toString('hex') };
}

test('does not take an unknown file system for a local one', async () => {
  expect(await isLocalFileSystem('/proc')).toBe(false);
});

test.each(['none', 'gzip'] as const)('flushes an archive with compression %s', async (compression) => {
  const file = await CompressedFile.create(join(root, 'archive'), { compression, threads: 1, ionice: 7 });
  await file.write(Buffer.from('one'));
  await file.finish().finally(() => file.close());
  expect(flushed).toEqual(['archive']);
});

test('flushes a file that is copied to another storage', async () => {
  await writeFile(join(root, 'source'), 'one');
  await copyFile(join(root, 'source'), join(root, 'copy'));
  expect(flushed).toEqual(['copy']);
});

test("flushes the sealed copy of a node's config", async () => {
  const fsync = vi.spyOn(fs, 'fsync');
  await writeFile(join(root, 'source'), 'one');
  await sealFile(join(root, 'source'), join(root, 'sealed'), newRecoveryKey().publicKey);
  expect(fsync).toHaveBeenCalledOnce();
});

test('flushes a new chunk, and a reused one that has no stamp', async () => {
  for (const _kind of ['new', 'reused']) {
    flushed = [];
    const { backup, digest } = await startBackup();
    await backup.finish();
    expect(flushed).toContainEqual(expect.stringContaining(digest));
    await utimes(backup.store.path(digest), 1, 1);
  }
});

test('flushes the replacement of a chunk on a local file system too, but not a new chunk', async () => {
  vi.mocked(ChunkStore.prototype.isLocal).mockResolvedValue(true);
  const store = new ChunkStore(root);
  const [first, second] = ['a'.repeat(64), 'b'.repeat(64)] as const;
  // The first chunk also creates the directory of all chunks.
  for (const digest of [first, second]) await store.write(digest, [Buffer.from('head'), Buffer.from('old')]);
  expect([flushed, readFileSync(store.path(second), 'utf8')]).toEqual([[], 'headold']);
  await store.write(second, [Buffer.from('head'), Buffer.from('new')]);
  expect(flushed).toEqual([expect.stringContaining(`${second}.tmp_`)]);
  expect(readFileSync(store.path(second), 'utf8')).toBe('headnew');
});

test('flushes the protection of a backup', async () => {
  const { backup } = await startBackup();
  await backup.finish();
  await protectSnapshot(root, backup.name, true);
  expect(flushed).toContainEqual(expect.stringContaining('.protected'));
});

test('fails a backup whose reused chunk another node has deleted', async () => {
  await (await startBackup()).backup.finish();
  const { backup, digest } = await startBackup();
  await rm(backup.store.path(digest));
  await expect(backup.finish()).rejects.toThrow(/disappeared/);
  backup.close();
});
