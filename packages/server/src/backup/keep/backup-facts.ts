/** Reads the guest, the job and the copy mark of backups through the node's index of backups. */
import { createHash } from 'node:crypto';
import { open } from 'node:fs/promises';
import { isDeduplicated, parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import type { GuestIdentity } from '../../guests/core/identity.ts';
import { BackupIndex, type IndexLookup } from '../../storage/backup-index/backup-index.ts';
import type { StorageManager } from '../../storage/core/manager.ts';
import { headBytes } from '../core/decompress.ts';
import type { BackupOrigin } from '../core/origin.ts';
import { type BackupSource, withBackup } from '../core/source.ts';
import { provenanceIn } from './backup-identity.ts';
import { copyMarkIn } from './copy-mark.ts';

export type IndexedStorages = Pick<StorageManager, 'driver' | 'path' | 'backupIndex'>;

/** A backup as its storage lists it. */
export interface ListedVersion {
  readonly volid: string;
  readonly version?: string | undefined;
}

export interface BackupFacts {
  /** Undefined for a file that is not an archive. */
  readonly identity?: GuestIdentity | undefined;
  readonly origin?: BackupOrigin | undefined;
  readonly copyMark?: string | undefined;
  /** Of the start of an archive. */
  readonly headDigest?: string | undefined;
}

/** Answers for the backups of one storage during one request. */
export class BackupFactsReader {
  private readonly index: BackupIndex;
  private readonly lookup: IndexLookup<BackupFacts>;

  constructor(
    private readonly storages: IndexedStorages,
    storage: string,
    private readonly signal: AbortSignal,
    expectedCount = 1,
  ) {
    this.index = storages.backupIndex?.(storage) ?? new BackupIndex(undefined, storage);
    this.lookup = this.index.lookup('config', expectedCount);
  }

  /** Accesses no storage. */
  known({ volid, version }: ListedVersion): BackupFacts | undefined {
    return this.lookup(nameOf(volid), version);
  }

  /** Rejects if the backup is not in the index and cannot be read. */
  async of(backup: ListedVersion): Promise<BackupFacts> {
    return this.known(backup) ?? this.read(backup);
  }

  /** Reads the backup even if it is in the index. `inspect` can examine it while it is open. */
  async read(backup: ListedVersion, inspect?: (source: BackupSource) => Promise<void>): Promise<BackupFacts> {
    const { volid, version } = backup;
    const known = this.known(backup);
    try {
      const facts = await withBackup(this.storages, volid, async (source) => {
        await inspect?.(source);
        return this.factsIn(source, known);
      });
      if (JSON.stringify(facts) !== JSON.stringify(known))
        this.index.record('config', nameOf(volid), version, facts);
      return facts;
    } catch (error) {
      if (known && !this.signal.aborted) this.index.forget('config', nameOf(volid));
      throw error;
    }
  }

  private async factsIn(source: BackupSource, known: BackupFacts | undefined): Promise<BackupFacts> {
    if (typeof source !== 'string')
      return { copyMark: await copyMarkIn(source), ...(await provenanceIn(source, this.signal)) };
    const headDigest = await digestOfHead(source);
    // Unpacking may start a program, and the same bytes would give the same config.
    if (known?.headDigest === headDigest) return known;
    return { headDigest, ...(await provenanceIn(source, this.signal)) };
  }
}

/** A backup server reports no version, but never changes the files of a backup. */
export function versionOf(backup: ListedVersion & { ctime?: number; size?: number }): string | undefined {
  const { volid, version, ctime, size } = backup;
  return version ?? (size && isDeduplicated(volid) ? `${ctime} ${size}` : undefined);
}

const nameOf = (volid: string): string => parseVolumeId(volid).name;

async function digestOfHead(path: string): Promise<string> {
  const file = await open(path, 'r');
  try {
    const { buffer, bytesRead } = await file.read(Buffer.allocUnsafe(headBytes), 0, headBytes, 0);
    return createHash('sha256').update(buffer.subarray(0, bytesRead)).digest('base64');
  } finally {
    await file.close();
  }
}
