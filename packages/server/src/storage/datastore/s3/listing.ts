/** Lists all backups and all chunks of a datastore in a bucket. */
import { posix } from 'node:path';
import { mapConcurrent } from '../../../util/map-concurrent.ts';
import { manifestFile } from '../manifest.ts';
import { parseSnapshotName } from '../snapshots.ts';
import type { ObjectStore } from './client.ts';
import { backupFolders, chunkKey, chunksFolder, splitByBackup } from './layout.ts';
import type { StoredObject } from './responses.ts';

/** The pages of a listing can only be requested one by one, so the chunks are listed by their first hex digit. */
export const chunkListings = 16;

export interface BucketPlace {
  readonly client: ObjectStore;
  readonly prefix: string;
}

/** Includes unfinished backups, and those of other programs. */
export async function listAllBackups({
  client,
  prefix,
}: BucketPlace): Promise<ReturnType<typeof splitByBackup>> {
  const listings = await Promise.all(backupFolders.map((folder) => client.list(prefix + folder)));
  return splitByBackup(prefix, listings.flat());
}

export async function forEachChunk(
  { client, prefix }: BucketPlace,
  signal: AbortSignal | undefined,
  visit: (digest: string, object: StoredObject) => void,
): Promise<void> {
  await mapConcurrent(chunkListings, chunkListings, async (digit) => {
    for await (const page of client.listPages(prefix + chunksFolder + digit.toString(16))) {
      signal?.throwIfAborted();
      for (const object of page) {
        const digest = /[0-9a-f]{64}$/.exec(object.key)?.[0];
        if (digest !== undefined && object.key === prefix + chunkKey(digest)) visit(digest, object);
      }
    }
  });
}

/**
 * Returns true if the backup of an index was removed after it was listed, which does not need the lock. A removal
 * deletes the manifest first, so a missing index next to a manifest is damage.
 */
export async function isBackupRemoved({ client, prefix }: BucketPlace, indexKey: string): Promise<boolean> {
  const folder = posix.dirname(indexKey);
  if (!parseSnapshotName(folder.slice(prefix.length))) return false;
  const remaining = await client.list(`${folder}/`);
  return !remaining.some(({ key }) => key === indexKey || key === `${folder}/${manifestFile}`);
}
