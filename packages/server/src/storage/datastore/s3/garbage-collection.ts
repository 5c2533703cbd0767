/**
 * Removes the chunks of a bucket that no backup references. Finding them takes long and needs no lock. Under the lock,
 * the backups are listed again, and the chunks that none of the new ones references are deleted.
 */
import { mapConcurrent } from '../../../util/map-concurrent.ts';
import type { GarbageCollectionResult } from '../datastore.ts';
import type { DigestSet } from '../digest-set.ts';
import { activityOf, heartbeatFile } from '../heartbeat.ts';
import { logFile, parseSnapshotName } from '../snapshots.ts';
import { maxConcurrentRequests, type ObjectStore } from './client.ts';
import type { IndexCacheOptions } from './index-cache/files.ts';
import { chunkKey, isIndex, isUnfinished } from './layout.ts';
import { type BucketPlace, forEachChunk, isBackupRemoved, listAllBackups } from './listing.ts';
import { referencedChunks } from './references.ts';
import { type StoredObject, versionOf } from './responses.ts';

/** Bounds the memory, and the time for which backups wait. Further garbage takes another pass. */
const maxChunksPerPass = 250_000;

export interface CollectedBucket extends BucketPlace {
  readonly indexCache?: IndexCacheOptions | undefined;
  /** Runs `work` while no backup can start or finish. `assertHeld` throws once that is no longer certain. */
  exclusive<T>(work: (assertHeld: () => void) => Promise<T>): Promise<T>;
  /** Removes the files of an unfinished backup and prevents it from finishing. */
  discard(name: string, files: Iterable<string>): Promise<void>;
}

/** Removes no chunks while a backup is running. Rejects without removing any if an index cannot be read. */
export async function collectBucketGarbage(
  bucket: CollectedBucket,
  signal: AbortSignal | undefined,
): Promise<GarbageCollectionResult> {
  const collection = new BucketCollection(bucket, signal);
  while (await collection.pass());
  const { freed, waitsFor, discarded } = collection;
  return { ...freed, waitsFor, ...(discarded.length > 0 ? { discarded } : {}) };
}

class BucketCollection {
  readonly freed = { chunks: 0, bytes: 0 };
  readonly waitsFor: string[] = [];
  readonly discarded: string[] = [];

  constructor(
    private readonly bucket: CollectedBucket,
    private readonly signal: AbortSignal | undefined,
  ) {}

  /** Returns true if there may be more garbage to remove. */
  async pass(): Promise<boolean> {
    const { bucket } = this;
    const scanned = await bucket.exclusive((assertHeld) => this.listIndexes(assertHeld));
    if (!scanned) return false;
    const used = await this.chunksOf(scanned, bucket.indexCache);
    const garbage: { readonly digest: string; readonly size: number }[] = [];
    await forEachChunk(bucket, this.signal, (digest, { size }) => {
      if (!used.has(digest) && garbage.length < maxChunksPerPass) garbage.push({ digest, size });
    });
    if (garbage.length === 0) return false;
    return bucket.exclusive(async (assertHeld) => {
      const current = await this.listIndexes(assertHeld);
      if (!current) return false;
      const usedSince = await this.chunksOf(changedSince(scanned, current));
      const unused = garbage.filter(({ digest }) => !usedSince.has(digest));
      await mapConcurrent(unused.length, maxConcurrentRequests, async (number) => {
        this.signal?.throwIfAborted();
        const { digest, size } = unused[number] as (typeof unused)[number];
        await bucket.client.remove(bucket.prefix + chunkKey(digest), assertHeld);
        this.freed.chunks++;
        this.freed.bytes += size;
      });
      return garbage.length === maxChunksPerPass;
    });
  }

  /** Discards the abandoned backups and returns the indexes of all others, or undefined if one is running. */
  private async listIndexes(assertHeld: () => void): Promise<StoredObject[] | undefined> {
    const { bucket } = this;
    const { backups, otherObjects: kept } = await listAllBackups(bucket);
    for (const [name, files] of backups) {
      const activity = isUnfinished(files) ? await readActivity(bucket.client, name, files) : undefined;
      if (activity === 'running') this.waitsFor.push(name);
      else if (activity === 'abandoned') {
        assertHeld();
        await bucket.discard(name, files.keys());
        this.discarded.push(name);
      } else kept.push(...files.values());
    }
    return this.waitsFor.length > 0 ? undefined : kept.filter(isIndex);
  }

  private chunksOf(indexes: readonly StoredObject[], indexCache?: IndexCacheOptions): Promise<DigestSet> {
    const isRemoved = (key: string) => isBackupRemoved(this.bucket, key);
    return referencedChunks({ client: this.bucket.client, indexCache, isRemoved }, indexes, this.signal);
  }
}

/** A backup can be removed and created again under its name, so an index without a time may always have changed. */
function changedSince(before: readonly StoredObject[], current: readonly StoredObject[]): StoredObject[] {
  const versions = new Set(before.map(versionOf));
  return current.filter((index) => index.modifiedMs === undefined || !versions.has(versionOf(index)));
}

async function readActivity(
  client: ObjectStore,
  name: string,
  files: ReadonlyMap<string, StoredObject>,
): Promise<ReturnType<typeof activityOf>> {
  const heartbeat = files.get(heartbeatFile);
  if (!heartbeat && files.has(logFile)) return 'inactive';
  const startMs = (parseSnapshotName(name)?.time ?? 0) * 1000;
  const modifiedMs = Math.max(...[...files.values()].map((file) => file.modifiedMs ?? startMs));
  return activityOf(heartbeat && (await client.get(heartbeat.key)), modifiedMs);
}
