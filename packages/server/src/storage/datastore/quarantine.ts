/**
 * Keeps new backups from relying on chunks that a verification has quarantined. An incremental backup copies
 * digests from its predecessor without looking up the chunks, and any backup that shares a chunk may be the
 * one whose verification failed.
 */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { StoredBackup } from './datastore.ts';
import { digestsIn } from './index-file.ts';

export interface QuarantineRecords {
  /** Returns the digests that were ever quarantined. */
  quarantined(): Promise<readonly string[]>;
  /** Returns true if the chunk is in the store now. */
  hasChunk(digest: string): Promise<boolean>;
}

/** Returns a chunk of the index files that was quarantined and has not been stored again. */
export async function findLostChunk(
  store: QuarantineRecords,
  indexes: readonly Buffer[],
): Promise<string | undefined> {
  const suspects = new Set(await store.quarantined());
  if (suspects.size === 0) return undefined;
  for (const index of indexes)
    for (const digest of digestsIn(index)) {
      const name = digest.toString('hex');
      if (suspects.delete(name) && !(await store.hasChunk(name))) return name;
    }
  return undefined;
}

/** Implements `Datastore.mayLackChunks`. */
export async function mayLackChunks(store: QuarantineRecords): Promise<boolean> {
  for (const digest of await store.quarantined()) if (!(await store.hasChunk(digest))) return true;
  return false;
}

/** Implements `StoredBackup.hasLostChunk`. Reads no index unless a chunk was ever quarantined. */
export async function hasLostChunk(
  store: QuarantineRecords,
  backup: Pick<StoredBackup, 'files' | 'index'>,
): Promise<boolean> {
  if ((await store.quarantined()).length === 0) return false;
  const indexes: Buffer[] = [];
  for (const { filename } of backup.files)
    if (!filename.endsWith('.blob')) indexes.push(await backup.index(filename));
  return (await findLostChunk(store, indexes)) !== undefined;
}

/** Rejects if a verification has quarantined a chunk since the running backup decided to reuse it. */
export async function assertNoChunkLost(store: QuarantineRecords, indexes: readonly Buffer[]): Promise<void> {
  const digest = await findLostChunk(store, indexes);
  if (digest === undefined) return;
  throw new RyokanError(
    'failed',
    msg`[backup.chunkQuarantined] a verification found the chunk '${digest}' damaged while this backup was using it. Run the backup again`,
  );
}
