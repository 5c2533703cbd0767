/**
 * Tests that garbage collection and verification leave the chunks of intact backups alone.
 *
 * @module-tag safety
 */
import { promises as fs } from 'node:fs';
import { mkdir, mkdtemp, rename, rm, symlink, utimes, writeFile } from 'node:fs/promises';
import { syncBuiltinESMExports } from 'node:module';
import { join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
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

test('discards what a full disk or an interrupted collection has left of unfinished backups', async () => {
  const removed = await backUp(100, 'removed');
  const [empty, truncated] = ['ct/101/2020-01-01T00:00:00Z', 'ct/102/2020-01-01T00:00:00Z'];
  for (const name of [empty, truncated]) await mkdir(join(root, name), { recursive: true });
  await writeFile(join(root, truncated, '.alive'), '');
  const past = new Date(Date.now() - 7_200_000);
  for (const path of [empty, `${truncated}/.alive`]) await utimes(join(root, path), past, past);
  await rm(join(removed.folder, 'index.json.blob'));
  await rename(removed.folder, `${removed.folder}.abandoned`);
  expect(await collectGarbage(root)).toMatchObject({
    chunks: 1,
    discarded: [removed.name, empty, truncated],
  });
});

test('reports that it leaves a datastore of Proxmox Backup Server alone, until its lock file is removed', async () => {
  await removeSnapshot(root, (await backUp(100, 'removed')).name);
  await writeFile(join(root, '.lock'), '');
  expect(await collectGarbage(root)).toMatchObject({ chunks: 0, leftToServer: root });
  await rm(join(root, '.lock'));
  expect(await collectGarbage(root)).toMatchObject({ chunks: 1 });
});

test('reads a namespace with the chunks of its datastore, and reports no damage without that datastore', async () => {
  const { name, store } = await backUp(100, 'one');
  const namespace = new FolderDatastore(join(root, 'ns/office/ns/sales'));
  await mkdir(namespace.place, { recursive: true });
  await rename(join(root, 'ct'), join(namespace.place, 'ct'));
  await store.requestGarbageCollection();
  await collectGarbage(root);
  expect(await verify(await namespace.open(name))).toEqual([]);
  await rm(store.chunks, { recursive: true });
  await expect(verify(await namespace.open(name))).rejects.toThrow(/is a namespace/);
});

test.each(['readdir', 'rename', 'unlink'] as const)('overlaps the %s calls of a collection', async (call) => {
  const { store } = await backUp(100, 'kept');
  for (let chunk = 0; chunk < 40; chunk++) await store.insert(digestOf(`${chunk}`), Buffer.from(`${chunk}`));
  const calls = fs as Record<typeof call, (...args: never[]) => Promise<unknown>>;
  const original = calls[call];
  let [running, most] = [0, 0];
  const spy = vi.spyOn(calls, call).mockImplementation(async (...args) => {
    most = Math.max(most, ++running);
    await setTimeout(20);
    return original(...args).finally(() => running--);
  });
  syncBuiltinESMExports();
  onTestFinished(() => {
    spy.mockRestore();
    syncBuiltinESMExports();
  });
  expect(await collectGarbage(root, undefined, true)).toMatchObject({ chunks: 40 });
  expect(most).toBeGreaterThan(1);
});

/** Runs `before` ahead of each call that changes or lists files, except for the calls that `before` makes itself. */
function intercept(before: (call: string) => Promise<void>): () => void {
  let isInside = false;
  const calls = fs as Record<
    'mkdir' | 'writeFile' | 'rename' | 'rm' | 'unlink' | 'rmdir' | 'readdir',
    (...args: never[]) => Promise<unknown>
  >;
  const spies = (['mkdir', 'writeFile', 'rename', 'rm', 'unlink', 'rmdir', 'readdir'] as const).map(
    (call) => {
      const original = calls[call];
      return vi.spyOn(calls, call).mockImplementation(async (...args) => {
        if (!isInside && String(args[0]).startsWith(root)) {
          isInside = true;
          await before(call).finally(() => {
            isInside = false;
          });
        }
        return original(...args);
      });
    },
  );
  syncBuiltinESMExports();
  const restore = () => {
    for (const spy of spies) spy.mockRestore();
    syncBuiltinESMExports();
  };
  onTestFinished(restore);
  return restore;
}

const shortages = [
  ['enough space', []],
  ['no space for new files', ['mkdir', 'writeFile']],
  ['no space for a rename', ['mkdir', 'writeFile', 'rename']],
] as [string, string[]][];
const noSpace = Object.assign(new Error('ENOSPC'), { code: 'ENOSPC' });

test.each(shortages)(
  'keeps the chunk of a backup that starts at any step of a collection with %s',
  async (_, refused) => {
    for (let step = 0; ; step++) {
      await removeSnapshot(root, (await backUp(100, 'reused')).name);
      let finish: (() => Promise<NewFolderBackup>) | undefined;
      let count = 0;
      const restore = intercept(async (call) => {
        if (count++ === step) finish = await startBackup(101, 'reused');
        if (!finish && refused.includes(call)) throw noSpace;
      });
      const { chunks } = await collectGarbage(root).finally(restore);
      if (!finish) return expect([chunks, step > 10]).toEqual([1, true]);
      const backup = await finish();
      await collectGarbage(root);
      expect(String(await backup.store.read(digestOf('reused')))).toBe('reused');
      await removeSnapshot(root, backup.name);
    }
  },
  120_000,
);

test.each(shortages)(
  'frees all garbage after a crash at any step of a collection with %s',
  async (_, refused) => {
    const { store } = await backUp(100, 'kept');
    for (let step = 0, hasCrashed = true; hasCrashed; step++) {
      await store.insert(digestOf('garbage'), Buffer.from('garbage'));
      if (refused.length === 0) await store.requestGarbageCollection();
      let callsLeft = step;
      const restore = intercept(async (call) => {
        if (callsLeft-- <= 0) throw new Error('crashed');
        if (refused.includes(call)) throw noSpace;
      });
      await collectGarbage(root).catch(() => {});
      hasCrashed = callsLeft < 0;
      callsLeft = Number.POSITIVE_INFINITY;
      await collectGarbage(root).finally(restore);
      await expect(store.read(digestOf('garbage'))).rejects.toThrow(/missing/);
      expect(String(await store.read(digestOf('kept')))).toBe('kept');
    }
  },
  120_000,
);

test.each(shortages)(
  'finishes no damaged backup that starts just before a collection with %s crashes',
  async (_, refused) => {
    for (let step = 0; ; step++) {
      await removeSnapshot(root, (await backUp(100, 'reused')).name);
      let finish: (() => Promise<NewFolderBackup>) | undefined;
      let count = 0;
      const restore = intercept(async (call) => {
        if (finish) throw new Error('crashed');
        if (count++ === step) finish = await startBackup(101, 'reused');
        else if (refused.includes(call)) throw noSpace;
      });
      await collectGarbage(root)
        .catch(() => {})
        .finally(restore);
      if (!finish) return expect(step).toBeGreaterThan(10);
      const backup = await finish().catch((error: unknown) => {
        expect(refused).toContain('rename');
        expect(String(error)).toMatch(/disappeared/);
        return undefined;
      });
      await collectGarbage(root);
      if (backup) expect(String(await backup.store.read(digestOf('reused')))).toBe('reused');
      await rm(join(root, 'ct/101'), { recursive: true });
    }
  },
  120_000,
);
