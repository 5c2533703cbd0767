/** Removes the chunks of a bucket that no backup references. The caller must hold the lock of the bucket. */
import { posix } from 'node:path';
import { mapConcurrent } from '../../../util/map-concurrent.ts';
import { unusableIndex } from '../damage.ts';
import type { GarbageCollectionResult } from '../datastore.ts';
import { DigestSet } from '../digest-set.ts';
import { activityOf, heartbeatFile } from '../heartbeat.ts';
import { manifestFile } from '../manifest.ts';
import { parseSnapshotName } from '../snapshots.ts';
import type { ObjectStore } from './client.ts';
import { type BackupFiles, chunksFolder, isUnfinished } from './layout.ts';
import type { StoredObject } from './responses.ts';

const maxConcurrentRequests = 16;
/** Folders in which other programs store backups that Ryokan does not list. They can reference any chunk. */
const backupFolders = ['vm/', 'ct/', 'host/', 'ns/', '.cnt/'];

export interface CollectedBucket {
  readonly client: ObjectStore;
  readonly prefix: string;
  /** All backups, including unfinished ones. */
  readonly backups: BackupFiles;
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
  const { client, prefix } = bucket;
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
  for (const folder of backupFolders)
    for (const object of await client.list(prefix + folder))
      if (!parseSnapshotName(posix.dirname(object.key.slice(prefix.length)))) kept.push(object);
  const used = new DigestSet();
  const indexes = kept.filter(({ key }) => /\.[fd]idx$/.test(key));
  await mapConcurrent(indexes.length, maxConcurrentRequests, async (number) => {
    signal?.throwIfAborted();
    const { key } = indexes[number] as StoredObject;
    const index = await client.get(key);
    if (index) used.addIndex(key, index);
    else if (!(await isBackupRemoved(bucket, key))) throw unusableIndex(key);
  });
  for await (const page of client.listPages(prefix + chunksFolder))
    await mapConcurrent(page.length, maxConcurrentRequests, async (number) => {
      signal?.throwIfAborted();
      const { key, size } = page[number] as StoredObject;
      const digest = /\/([0-9a-f]{64})$/.exec(key)?.[1];
      if (digest === undefined || used.has(digest)) return;
      bucket.assertHeld?.();
      await client.remove(key);
      result.chunks++;
      result.bytes += size;
    });
  return result;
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
