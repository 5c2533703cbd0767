/**
 * Looks for lost data in a bucket. With the cache of indexes, only the indexes that may be affected are downloaded.
 * The check never pauses, because a node that ignores the lock can delete chunks right after a backup has finished.
 */
import { minBlobBytes } from '../blob.ts';
import { unlessDamaged } from '../damage.ts';
import { DigestSet } from '../digest-set.ts';
import type { CheckedStore } from '../integrity/lost-data.ts';
import { chunkKey, isIndex, isUnfinished } from './layout.ts';
import { type BucketPlace, forEachChunk, isBackupRemoved, listAllBackups } from './listing.ts';
import { type IndexSource, indexesNeedingOthers } from './references.ts';
import type { StoredObject } from './responses.ts';

/** Each check can hold an index in memory. */
const concurrency = 16;

export const isChunkGone = async ({ client, prefix }: BucketPlace, digest: string): Promise<boolean> =>
  ((await client.get(prefix + chunkKey(digest)))?.length ?? 0) <= minBlobBytes;

export function bucketContents(
  bucket: BucketPlace &
    Pick<IndexSource, 'indexCache'> &
    Pick<CheckedStore, 'quarantined' | 'changeManifest'>,
  signal: AbortSignal | undefined,
): CheckedStore {
  const { client, prefix, indexCache, quarantined, changeManifest } = bucket;
  let indexes: StoredObject[] = [];
  return {
    concurrency,
    quarantined,
    changeManifest,
    async listBackups() {
      const { backups, otherObjects } = await listAllBackups(bucket);
      const finished = [...backups.values()].filter((files) => !isUnfinished(files));
      // The cache drops what it is not asked for, and garbage collection needs the indexes of other programs too.
      indexes = [...finished.flatMap((files) => [...files.values()]), ...otherObjects].filter(isIndex);
      return backups;
    },
    async listChunks() {
      const listed = new DigestSet();
      // An archived chunk is not lost. See settings.ts for its report.
      await forEachChunk(bucket, signal, (digest, { size }) => {
        if (size > minBlobBytes) listed.add(Buffer.from(digest, 'hex'));
      });
      return listed;
    },
    async suspectIndexes(listed) {
      const source = { client, indexCache, isRemoved: (key: string) => isBackupRemoved(bucket, key) };
      // If an index is damaged, each backup is checked on its own.
      const keys = await indexesNeedingOthers(source, indexes, listed, signal).catch(unlessDamaged);
      return (path) => keys?.has(prefix + path) ?? true;
    },
    read: (path) => client.get(prefix + path),
    isChunkGone: (digest) => isChunkGone(bucket, digest),
  };
}
