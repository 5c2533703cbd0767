/**
 * Removes the chunks of a bucket that no backup references. Finding them takes long and needs no lock. Under the lock,
 * the backups are listed again, and the chunks that none of the new ones references are deleted.
 *
 * Another writer may ignore the lock, and a full bucket refuses it. So the chunks are deleted in short rounds, and a backup
 * that has started during a round is kept from finishing.
 */
import { mapConcurrent } from '../../../util/map-concurrent.ts';
import type { GarbageCollectionResult } from '../datastore.ts';
import type { DigestSet } from '../digest-set.ts';
import { activityOf, heartbeatFile } from '../heartbeat.ts';
import { logFile, parseSnapshotName } from '../snapshots.ts';
import { maxConcurrentRequests, type ObjectStore } from './client.ts';
import type { IndexCacheOptions } from './index-cache/files.ts';
import { chunkKey, isIndex, isUnfinished, startedMarkerFile } from './layout.ts';
import { type BucketPlace, forEachChunk, isBackupRemoved, listAllBackups } from './listing.ts';
import { referencedChunks } from './references.ts';
import { type StoredObject, versionOf } from './responses.ts';

/** Bounds the memory, and the time for which backups wait. Further garbage takes another pass. */
const maxChunksPerPass = 250_000;

/** A round lasts at least this long, and long enough to make the cost of its listings small. */
const minRoundMs = 5000;
const roundMsPerListingMs = 10;

interface UnusedChunk {
  readonly digest: string;
  readonly size: number;
}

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
  /** The backups of the latest listing. */
  private listed = new Set<string>();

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
    let garbage: UnusedChunk[] = [];
    await forEachChunk(bucket, this.signal, (digest, { size }) => {
      if (!used.has(digest) && garbage.length < maxChunksPerPass) garbage.push({ digest, size });
    });
    const hasMore = garbage.length === maxChunksPerPass;
    while (garbage.length > 0 && this.waitsFor.length === 0)
      garbage = await bucket.exclusive((assertHeld) => this.round(scanned, garbage, assertHeld));
    return hasMore && this.waitsFor.length === 0;
  }

  /** Deletes chunks that are still unused, and returns those for which there was no time. */
  private async round(
    scanned: readonly StoredObject[],
    garbage: UnusedChunk[],
    assertHeld: () => void,
  ): Promise<UnusedChunk[]> {
    const { client, prefix } = this.bucket;
    const startMs = performance.now();
    const current = await this.listIndexes(assertHeld);
    if (!current) return garbage;
    const usedSince = await this.chunksOf(changedSince(scanned, current));
    const unused = garbage.filter(({ digest }) => !usedSince.has(digest));
    const endMs =
      performance.now() + Math.max(minRoundMs, (performance.now() - startMs) * roundMsPerListingMs);
    const remaining: UnusedChunk[] = [];
    let hasDeleted = false;
    try {
      await mapConcurrent(unused.length, maxConcurrentRequests, async (number) => {
        this.signal?.throwIfAborted();
        const chunk = unused[number] as UnusedChunk;
        if (hasDeleted && performance.now() > endMs) return void remaining.push(chunk);
        hasDeleted = true;
        await client.remove(prefix + chunkKey(chunk.digest), assertHeld);
        this.freed.chunks++;
        this.freed.bytes += chunk.size;
      });
    } finally {
      if (hasDeleted) await this.failNewBackups(assertHeld);
    }
    return remaining;
  }

  /** A new backup may rely on a deleted chunk. If it has already finished, the next check for lost data reports that. */
  private async failNewBackups(assertHeld: () => void): Promise<void> {
    for (const [name, files] of (await listAllBackups(this.bucket)).backups) {
      const marker = files.get(startedMarkerFile);
      if (!marker || this.listed.has(name) || !isUnfinished(files)) continue;
      await this.bucket.client.remove(marker.key, assertHeld);
      this.waitsFor.push(name);
    }
  }

  /** Discards the abandoned backups and returns the indexes of all others, or undefined if one is running. */
  private async listIndexes(assertHeld: () => void): Promise<StoredObject[] | undefined> {
    const { bucket } = this;
    const { backups, otherObjects: kept } = await listAllBackups(bucket);
    this.listed = new Set(backups.keys());
    for (const [name, files] of backups) {
      const activity = isUnfinished(files) ? await readActivity(bucket.client, name, files) : undefined;
      if (activity === 'running') this.waitsFor.push(name);
      else if (activity === 'abandoned') {
        assertHeld();
        await bucket.discard(name, files.keys());
        this.discarded.push(name);
        this.listed.delete(name);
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
