/** Removes the chunks of a bucket that no backup references. The caller must hold the lock of the bucket. */
import { posix } from 'node:path';
import { mapConcurrent } from '../../../util/map-concurrent.ts';
import type { GarbageCollectionResult } from '../datastore.ts';
import type { DigestSet } from '../digest-set.ts';
import { activityOf, heartbeatFile } from '../heartbeat.ts';
import { manifestFile } from '../manifest.ts';
import { parseSnapshotName } from '../snapshots.ts';
import { maxConcurrentRequests, type ObjectStore } from './client.ts';
import type { IndexCacheOptions } from './index-cache/files.ts';
import { type BackupFiles, chunksFolder, isUnfinished } from './layout.ts';
import { referencedChunks } from './references.ts';
import type { StoredObject } from './responses.ts';

/** The pages of a listing can only be requested one by one, so the chunks are listed by their first hex digit. */
const chunkListings = 16;

export interface CollectedBucket {
  readonly client: ObjectStore;
  readonly prefix: string;
  /** All backups, including unfinished ones. */
  readonly backups: BackupFiles;
  /** The objects of `backupFolders` that belong to none of `backups`. */
  readonly otherObjects: readonly StoredObject[];
  readonly indexCache?: IndexCacheOptions | undefined;
  /** Removes the files of an unfinished backup and prevents it from finishing. */
  discard(name: string): Promise<void>;
  /** Throws if the lock may have been lost. Other nodes can then start backups that are not in `backups`. */
  readonly assertHeld?: (() => void) | undefined;
}

/** Removes no chunks while a backup is running. Rejects without removing any if an index cannot be read. */
export async function collectBucketGarbage(
  bucket: CollectedBucket,
  signal: AbortSignal | undefined,
): Promise<GarbageCollectionResult> {
  const { client, indexCache } = bucket;
  const kept: StoredObject[] = [];
  const waitsFor: string[] = [];
  const discarded: string[] = [];
  for (const [name, files] of bucket.backups) {
    const activity = isUnfinished(files) ? await readActivity(client, name, files) : undefined;
    if (activity === 'running') waitsFor.push(name);
    else if (activity === 'abandoned') {
      bucket.assertHeld?.();
      await bucket.discard(name);
      discarded.push(name);
    } else kept.push(...files.values());
  }
  const result = { chunks: 0, bytes: 0, waitsFor, ...(discarded.length > 0 ? { discarded } : {}) };
  if (waitsFor.length > 0) return result;
  const indexes = [...kept, ...bucket.otherObjects].filter(({ key }) => /\.[fd]idx$/.test(key));
  const isRemoved = (key: string) => isBackupRemoved(bucket, key);
  const used = await referencedChunks({ client, indexCache, isRemoved }, indexes, signal);
  return { ...result, ...(await removeUnusedChunks(bucket, used, signal)) };
}

async function removeUnusedChunks(
  { client, prefix, assertHeld }: CollectedBucket,
  used: DigestSet,
  signal: AbortSignal | undefined,
): Promise<Pick<GarbageCollectionResult, 'chunks' | 'bytes'>> {
  const removed = { chunks: 0, bytes: 0 };
  const failure = new AbortController();
  const sweep = async (digit: number) => {
    for await (const page of client.listPages(prefix + chunksFolder + digit.toString(16)))
      await mapConcurrent(page.length, maxConcurrentRequests / chunkListings, async (number) => {
        signal?.throwIfAborted();
        failure.signal.throwIfAborted();
        const { key, size } = page[number] as StoredObject;
        const digest = /\/([0-9a-f]{64})$/.exec(key)?.[1];
        if (digest === undefined || used.has(digest)) return;
        assertHeld?.();
        await client.remove(key);
        removed.chunks++;
        removed.bytes += size;
      });
  };
  // No deletion may outlast the lock, so a failure stops the other listings and waits for them.
  await mapConcurrent(chunkListings, chunkListings, (digit) =>
    sweep(digit).catch((error: unknown) => failure.abort(error)),
  );
  failure.signal.throwIfAborted();
  return removed;
}

/**
 * Returns true if the backup of an index was removed after it was listed, which does not need the lock. A removal
 * deletes the manifest first, so a missing index next to a manifest is damage.
 */
async function isBackupRemoved(
  { client, prefix, backups }: CollectedBucket,
  indexKey: string,
): Promise<boolean> {
  const folder = posix.dirname(indexKey);
  if (!backups.has(folder.slice(prefix.length))) return false;
  const remaining = await client.list(`${folder}/`);
  return !remaining.some(({ key }) => key === indexKey || key === `${folder}/${manifestFile}`);
}

async function readActivity(
  client: ObjectStore,
  name: string,
  files: ReadonlyMap<string, StoredObject>,
): Promise<ReturnType<typeof activityOf>> {
  const heartbeat = files.get(heartbeatFile);
  const startMs = (parseSnapshotName(name)?.time ?? 0) * 1000;
  const modifiedMs = Math.max(...[...files.values()].map((file) => file.modifiedMs ?? startMs));
  return activityOf(heartbeat && (await client.get(heartbeat.key)), modifiedMs);
}
