/**
 * Keeps backups and retention from relying on a chunk that any read has found damaged. Only a verification
 * quarantines it, because a restore must not move data away. Until then, the chunk is read before each use.
 */
import { DamageError, unlessDamaged } from '../damage.ts';
import { type DatastoreKeys, keysOf } from '../data-key.ts';
import type { StoredBackup } from '../datastore.ts';

/** The records are kept outside the storage, which may be read-only. */
export interface SuspectRecords {
  /** Returns a test for the chunks that were ever found damaged, or undefined if there are none. */
  suspectChunks(): ((digest: string) => boolean) | undefined;
  noteSuspect(digest: string): Promise<void>;
}

/** What the node provides to every kind of datastore. */
export interface DatastoreContext extends DatastoreKeys {
  readonly suspects?: SuspectRecords | undefined;
}

export const datastoreContext = (
  host: Parameters<typeof keysOf>[0] & Pick<DatastoreContext, 'suspects'>,
): DatastoreContext => ({ ...keysOf(host), suspects: host.suspects });

/** Each record is a write to the config store. A restore stops earlier, and a verification has records of its own. */
const maxRecordsPerBackup = 16;

/** Implements `StoredBackup.chunk` with `read`, and records the damaged chunks. */
export function recordingDamage(
  records: SuspectRecords | undefined,
  read: StoredBackup['chunk'],
): StoredBackup['chunk'] {
  let count = 0;
  return (digest, memory) =>
    read(digest, memory).catch(async (error: unknown) => {
      // The caller needs the original error, even if the cluster has no quorum.
      if (error instanceof DamageError && count++ < maxRecordsPerBackup)
        await records?.noteSuspect(digest).catch(() => {});
      throw error;
    });
}

/** Reads the suspect chunks among `digests`, and returns one that is still damaged. */
export async function findDamagedSuspect(
  records: SuspectRecords | undefined,
  backup: Pick<StoredBackup, 'chunk'>,
  digests: readonly string[],
): Promise<string | undefined> {
  const isSuspect = records?.suspectChunks();
  for (const digest of isSuspect ? digests.filter(isSuspect) : [])
    if (!(await backup.chunk(digest).catch(unlessDamaged))) return digest;
  return undefined;
}
