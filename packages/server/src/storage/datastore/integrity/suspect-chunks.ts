/**
 * Keeps backups and retention from relying on a chunk that any read has found damaged. Only a verification
 * quarantines it, because a restore must not move data away. The chunk is read again before each later use.
 */
import { isIntactBlob } from '../blob.ts';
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

/** Limits the writes to the config store for one reader. A restore stops earlier. */
const maxRecordedChunks = 16;

/** Records the damaged chunks that one reader finds. */
export class DamageRecorder {
  private readonly found = new Set<string>();

  constructor(private readonly records: SuspectRecords | undefined) {}

  /** Awaits a read that verifies the chunk. */
  async decoded(digest: string, read: Promise<Buffer>): Promise<Buffer> {
    try {
      return await read;
    } catch (error) {
      if (error instanceof DamageError) await this.note(digest);
      throw error;
    }
  }

  /** Awaits the read of a chunk for another node or site, which cannot record damage here. Checks only the CRC. */
  async stored(digest: string, read: Promise<Buffer>): Promise<Buffer> {
    const blob = await this.decoded(digest, read);
    if (this.records && !(await isIntactBlob(blob))) await this.note(digest);
    return blob;
  }

  private async note(digest: string): Promise<void> {
    if (this.found.size >= maxRecordedChunks) return;
    this.found.add(digest);
    // The caller needs the original error, even if the cluster has no quorum.
    await this.records?.noteSuspect(digest).catch(() => {});
  }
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
