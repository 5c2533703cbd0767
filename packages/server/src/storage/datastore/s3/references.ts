/**
 * Determines the chunks that the indexes of a bucket reference, and downloads only the indexes that this node has
 * not seen. A name, a size, a time or an opaque ETag does not prove that an index is still the same, because a
 * backup can be deleted and recreated by any program. A cached index is used only if the bucket confirms a hash of
 * its content, so a stale or foreign cache causes downloads and never a deletion.
 */
import { createHash } from 'node:crypto';
import { mapConcurrent } from '../../../util/map-concurrent.ts';
import { DamageError, unusableIndex } from '../damage.ts';
import { DigestSet } from '../digest-set.ts';
import { digestSize, digestsIn, FixedIndex } from '../index-file.ts';
import { maxConcurrentRequests, type ObjectStore } from './client.ts';
import { IndexCacheFiles, type IndexCacheOptions } from './index-cache/files.ts';
import { type CachedIndex, IndexSeries, prefixBytes } from './index-cache/series.ts';
import type { StoredObject } from './responses.ts';

/** Both index formats begin with their magic number, UUID, time and the SHA-256 checksum of the chunk list. */
const headerBytes = 64;
/** The index of a 1 TiB disk has 8 MiB. */
const maxReadAheadBytes = 64 * 1024 ** 2;

export interface IndexSource {
  readonly client: ObjectStore;
  readonly indexCache?: IndexCacheOptions | undefined;
  /** Decides about a listed index that no longer exists. If it returns false, the index counts as damaged. */
  isRemoved(key: string): Promise<boolean>;
}

/** Rejects if an index that has to be downloaded is damaged or cannot be read. */
export async function referencedChunks(
  source: IndexSource,
  indexes: readonly StoredObject[],
  signal: AbortSignal | undefined,
): Promise<DigestSet> {
  const used = new DigestSet();
  await forEachReference(source, indexes, signal, (digestStart) => used.add(digestStart));
  return used;
}

/** Returns the keys of the indexes that may reference a chunk outside `chunks`. Rejects like `referencedChunks`. */
export async function indexesNeedingOthers(
  source: IndexSource,
  indexes: readonly StoredObject[],
  chunks: DigestSet,
  signal: AbortSignal | undefined,
): Promise<Set<string>> {
  const affected = new Set<readonly StoredObject[]>();
  await forEachReference(source, indexes, signal, (digestStart, series) => {
    if (!chunks.has(digestStart)) affected.add(series);
  });
  return new Set([...affected].flat().map(({ key }) => key));
}

/** `digestStart` is valid only during the call. At least one index of `series` references the chunk. */
async function forEachReference(
  source: IndexSource,
  indexes: readonly StoredObject[],
  signal: AbortSignal | undefined,
  visit: (digestStart: Buffer, series: readonly StoredObject[]) => void,
): Promise<void> {
  const { client, indexCache } = source;
  const digestStart = Buffer.alloc(prefixBytes);
  const visitAll = (prefixes: Float64Array, series: readonly StoredObject[]) => {
    for (const prefix of prefixes) {
      digestStart.writeUIntBE(prefix, 0, prefixBytes);
      visit(digestStart, series);
    }
  };
  const allSeries = groupBySeries(indexes);
  const cache = indexCache && (await IndexCacheFiles.open(indexCache, allSeries.keys()));
  const confirmed = cache ? await confirmCached(client, cache, allSeries, signal) : new Map<string, string>();
  const unknown = [...allSeries.values()].flat().filter(({ key }) => !confirmed.has(key));
  const downloads = readAhead(client, unknown);
  try {
    for (const [name, objects] of allSeries) {
      const stored = (await cache?.load(name)) ?? IndexSeries.empty;
      const keys = new Set(objects.map(({ key }) => key));
      let series = stored.filter(({ key, header }) => keys.has(key) && confirmed.get(key) === header);
      const covered = new Set(series.indexes.map(({ key }) => key));
      for (const object of objects) {
        signal?.throwIfAborted();
        const { key } = object;
        if (covered.has(key)) continue;
        // A confirmed index gets here if the file of its series has been lost since the confirmation.
        const file = confirmed.has(key) ? await client.get(key) : (await downloads.next()).value;
        if (!file) {
          if (await source.isRemoved(key)) continue;
          throw unusableIndex(key);
        }
        const prefixes = prefixesIn(key, file);
        const longer = cache && series.append(cachedIndexOf(object, file), prefixes);
        if (longer) series = longer;
        else visitAll(prefixes, objects);
      }
      visitAll(series.prefixes, objects);
      await cache?.update(name, series === stored ? undefined : series);
    }
  } finally {
    await downloads.return(undefined);
  }
}

/** The keys of a series differ only in the time of the backup. */
function groupBySeries(indexes: readonly StoredObject[]): Map<string, StoredObject[]> {
  const allSeries = new Map<string, StoredObject[]>();
  for (const object of indexes) {
    // Omit the directory of the backup, which is its time.
    const name = object.key.split('/').toSpliced(-2, 1).join('/');
    const objects = allSeries.get(name) ?? [];
    objects.push(object);
    allSeries.set(name, objects);
  }
  return allSeries;
}

/**
 * Returns the headers of the cached indexes whose content the bucket confirms, by key. Most services list the MD5 of
 * an object as its ETag. For any other object, the header is read.
 */
async function confirmCached(
  client: ObjectStore,
  cache: IndexCacheFiles,
  allSeries: ReadonlyMap<string, readonly StoredObject[]>,
  signal: AbortSignal | undefined,
): Promise<Map<string, string>> {
  const confirmed = new Map<string, string>();
  const doubtful: CachedIndex[] = [];
  for (const [name, objects] of allSeries) {
    signal?.throwIfAborted();
    const cached = new Map((await cache.load(name)).indexes.map((index) => [index.key, index]));
    for (const { key, size, etag, modifiedMs } of objects) {
      const index = cached.get(key);
      if (index?.size !== size) continue;
      // A gateway to a file system can keep the ETag of a file that was replaced without it.
      const isUntouched = modifiedMs !== undefined && modifiedMs === index.modifiedMs;
      if (isUntouched && etag === index.md5) confirmed.set(key, index.header);
      else doubtful.push(index);
    }
  }
  await mapConcurrent(doubtful.length, maxConcurrentRequests, async (number) => {
    signal?.throwIfAborted();
    const { key, header } = doubtful[number] as CachedIndex;
    if ((await client.get(key, headerBytes))?.toString('hex', 0, headerBytes) === header)
      confirmed.set(key, header);
  });
  return confirmed;
}

/** Yields the content of each object in order, or undefined if it does not exist. */
async function* readAhead(
  client: ObjectStore,
  objects: readonly StoredObject[],
): AsyncGenerator<Buffer | undefined, undefined> {
  const pending: { readonly size: number; readonly content: Promise<Buffer | undefined> }[] = [];
  const isFull = (nextSize: number) =>
    pending.length >= maxConcurrentRequests ||
    (pending.length > 0 && pending.reduce((sum, { size }) => sum + size, nextSize) > maxReadAheadBytes);
  try {
    for (const { key, size } of objects) {
      while (isFull(size)) yield await pending.shift()?.content;
      const content = client.get(key);
      // The error is thrown when it is this object's turn.
      content.catch(() => {});
      pending.push({ size, content });
    }
    while (pending.length > 0) yield await pending.shift()?.content;
  } finally {
    await Promise.allSettled(pending.map(({ content }) => content));
  }
  throw new Error('more indexes were read than requested');
}

function prefixesIn(key: string, file: Buffer): Float64Array {
  try {
    // The digests of a disk are adjacent, which saves an object for each of them.
    const digests = key.endsWith('.fidx')
      ? FixedIndex.decode(file).digests
      : Buffer.concat([...digestsIn(file)]);
    const prefixes = new Float64Array(digests.length / digestSize);
    let count = 0;
    for (let offset = 0; offset < digests.length; offset += digestSize) {
      const prefix = digests.readUIntBE(offset, prefixBytes);
      // A sparse disk repeats the empty chunk millions of times.
      if (count === 0 || prefix !== prefixes[count - 1]) prefixes[count++] = prefix;
    }
    return prefixes.subarray(0, count);
  } catch (error) {
    throw error instanceof DamageError ? unusableIndex(key) : error;
  }
}

const cachedIndexOf = ({ key, modifiedMs }: StoredObject, file: Buffer): CachedIndex => ({
  key,
  size: file.length,
  modifiedMs,
  md5: createHash('md5').update(file).digest('hex'),
  header: file.toString('hex', 0, headerBytes),
});
