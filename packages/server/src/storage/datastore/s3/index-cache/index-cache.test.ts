/**
 * Tests that the cache of indexes saves downloads, stays bounded, and never changes which chunks are removed.
 *
 * @module-tag safety
 */
import { existsSync } from 'node:fs';
import { mkdir, mkdtemp, readdir, rm, stat } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { MemoryStore } from '../../../../config-store/memory-store.ts';
import { storageConfigPath } from '../../../core/config/storage-config.ts';
import { storageStateFolder } from '../../../core/driver-host.ts';
import { sha256 } from '../../index-file.ts';
import { referencedChunks } from '../references.ts';
import { MemoryObjects } from '../testing/bucket-testbed.ts';
import { indexCacheFolder, removeUnusedIndexCaches } from './cleanup.ts';
import type { IndexCacheOptions } from './files.ts';
import { IndexSeries } from './series.ts';
import { indexOf, listingQuirks, runCacheModel } from './testing/model-testbed.ts';

let folder: string;
let client: MemoryObjects;
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'ryokan-index-cache-'));
  client = new MemoryObjects();
});
afterEach(() => rm(folder, { recursive: true, force: true }));

test.each(Object.entries(listingQuirks))(
  'removes exactly the unused chunks with any cache, if the listing has %s',
  async (name, quirk) => {
    for (const seed of [1, 2, 3]) {
      const own = { client: new MemoryObjects(), folder: join(folder, String(seed)) };
      const reads = await runCacheModel({ ...own, prefix: 'a/', quirk, seed, steps: 150 });
      expect(reads.downloads).toBe(0);
      if (['unchanged', 'constant times'].includes(name)) expect(reads.headerReads).toBe(0);
    }
  },
  120_000,
);

const digestOf = (text: string) => sha256(Buffer.from(text));
const keyOf = (vmid: number, day: number) => `vm/${vmid}/${1000 + day}/disk.fidx`;
const putIndex = (key: string, digests: readonly Buffer[]) => client.put(key, indexOf(key, digests));

async function scan(limits: Partial<IndexCacheOptions> = {}) {
  const indexCache = { folder, minFreeBytes: 0, ...limits };
  return referencedChunks(
    { client, indexCache, isRemoved: async () => false },
    await client.list(''),
    undefined,
  );
}

async function cacheSizes(): Promise<number[]> {
  return Promise.all((await readdir(folder)).map(async (name) => (await stat(join(folder, name))).size));
}

test('stores a chunk once for all consecutive backups that share it', async () => {
  const digests = Array.from({ length: 2000 }, (_, chunk) => digestOf(String(chunk)));
  for (let day = 0; day < 30; day++) {
    digests[day] = digestOf(`day ${day}`);
    await putIndex(keyOf(100, day), digests);
  }
  await scan();
  const [size] = await cacheSizes();
  expect(size).toBeLessThan(digests.length * 32);
});

test('stays within its size limit, drops removed guests, and frees its space on a full disk', async () => {
  for (const vmid of [100, 101, 102]) await putIndex(keyOf(vmid, 0), [digestOf(String(vmid))]);
  await scan({ maxBytes: 8192 });
  expect(await cacheSizes()).toHaveLength(2);
  await client.remove(keyOf(100, 0));
  await client.remove(keyOf(101, 0));
  await scan();
  expect(await cacheSizes()).toHaveLength(1);
  const used = await scan({ minFreeBytes: Number.MAX_VALUE });
  expect(used.has(digestOf('102').toString('hex'))).toBe(true);
  expect(await cacheSizes()).toEqual([]);
});

test('keeps the chunks of an index that its series has no space for', async () => {
  await putIndex(keyOf(100, 0), [digestOf('cached')]);
  await scan();
  await putIndex(keyOf(100, 1), [digestOf('new')]);
  const append = vi.spyOn(IndexSeries.prototype, 'append').mockReturnValue(undefined);
  const used = await scan().finally(() => append.mockRestore());
  expect(['cached', 'new'].map((text) => used.has(digestOf(text).toString('hex')))).toEqual([true, true]);
});

test('downloads an index whose cache file disappears after its confirmation', async () => {
  await putIndex(keyOf(100, 0), [digestOf('kept')]);
  await scan();
  await putIndex(keyOf(100, 0), [digestOf('kept')]);
  const get = client.get.bind(client);
  vi.spyOn(client, 'get').mockImplementation(async (...args) => {
    await rm(folder, { recursive: true, force: true });
    return get(...args);
  });
  expect((await scan()).has(digestOf('kept').toString('hex'))).toBe(true);
});

test('rejects a cached index that has been truncated in the bucket', async () => {
  const key = keyOf(100, 0);
  await putIndex(key, [digestOf('a'), digestOf('b')]);
  await scan();
  await client.put(key, indexOf(key, [digestOf('a'), digestOf('b')]).subarray(0, -32));
  await expect(scan()).rejects.toThrow('damaged');
});

test.each([
  [4128, 64],
  [8 * 1024 ** 2, 8],
  [1024 ** 3, 1],
])('downloads indexes of %i bytes %i at a time', async (size, expected) => {
  const file = indexOf('.fidx', [digestOf('a')]);
  const running = { now: 0, most: 0 };
  vi.spyOn(client, 'get').mockImplementation(async () => {
    running.most = Math.max(running.most, ++running.now);
    await setImmediate();
    running.now--;
    return file;
  });
  const listed = Array.from({ length: 100 }, (_, day) => ({ key: keyOf(100, day), size }));
  await referencedChunks({ client, isRemoved: async () => false }, listed, undefined);
  expect(running.most).toBe(expected);
});

test('deletes the cache of a storage when the storage is removed', async () => {
  const store = new MemoryStore();
  const paths = { root: folder };
  const define = (...names: string[]) => {
    const text = names.map((name) => `s3: ${name}\n\tendpoint http://127.0.0.1\n\tbucket b\n\n`).join('');
    return store.commit([], [{ path: storageConfigPath, text }], { author: 'test' });
  };
  const cacheOf = (name: string) => indexCacheFolder(join(storageStateFolder(paths), name));
  await define('kept', 'removed');
  for (const name of ['kept', 'removed']) await mkdir(cacheOf(name), { recursive: true });
  const stop = removeUnusedIndexCaches({ store, paths });
  await define('kept');
  await expect.poll(() => existsSync(cacheOf('removed')), { timeout: 30_000 }).toBe(false);
  stop();
  expect(existsSync(cacheOf('kept'))).toBe(true);
});
