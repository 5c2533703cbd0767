/**
 * Records the old content of the blocks that a live migration overwrites in a replica. The log is a committed increment
 * that is still growing, so `mergeIncrement` restores the replica if the migration does not complete.
 */
import { type FileHandle, open, rm, statfs } from 'node:fs/promises';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { reserveOf } from '../../backup/core/space/target-space.ts';
import { syncFolder } from '../../host/files.ts';
import type { DataPaths } from '../../host/paths.ts';
import { bytesOf, type IncrementRecord, maxRecordBytes } from '../increment.ts';
import { commitIncrement, replicaPaths } from './replica.ts';

/** Space that the log leaves for the node's databases. */
const minFreeBytes = 128 * 1024 ** 2;

/**
 * Returns the bytes that the log leaves free. Guests may use the same file system, so this is the reserve of a backup.
 * If little more than that is free to begin with, the log may take half, so that a quiet guest can still migrate.
 */
export function rollbackReserve(usage: Readonly<Record<'bavail' | 'blocks' | 'bsize', number>>): number {
  return Math.max(minFreeBytes, Math.min(reserveOf(usage), (usage.bavail * usage.bsize) / 2));
}

export class RollbackLog {
  private queued: Buffer[] = [];
  /** Stays rejected after a failure, because nothing may follow an incomplete record. */
  private written = Promise.resolve();

  private constructor(
    private readonly files: ReturnType<typeof replicaPaths>,
    private readonly file: FileHandle,
    private readonly reserveBytes: number,
  ) {}

  /** The caller must hold the replica's lock and have merged the last increment. */
  static async open(paths: DataPaths, job: string, volumes: readonly string[]): Promise<RollbackLog> {
    const files = replicaPaths(paths, job);
    const reserveBytes = rollbackReserve(await statfs(files.folder));
    const file = await open(files.increment, 'w', 0o600);
    try {
      await commitIncrement(paths, job, { isRollback: true, volumes });
    } catch (error) {
      await file.close();
      throw error;
    }
    return new RollbackLog(files, file, reserveBytes);
  }

  /** Resolves when the record is on disk. Concurrent calls share one flush. */
  add(record: IncrementRecord): Promise<void> {
    if (this.queued.length === 0) this.written = this.written.then(() => this.writeQueued());
    const { disk, offset, data: all } = record;
    if (!all) this.queued.push(...bytesOf(record));
    for (let at = 0; all && at < all.length; at += maxRecordBytes) {
      const data = all.subarray(at, at + maxRecordBytes);
      this.queued.push(...bytesOf({ disk, offset: offset + at, length: data.length, data }));
    }
    return this.written;
  }

  /** Must be awaited before the guest uses the volumes. A log that returned after a power loss would damage them. */
  async discard(): Promise<void> {
    await rm(this.files.pending);
    await syncFolder(this.files.folder);
  }

  /** Frees the space of a removed log, which can be slow. */
  async close(): Promise<void> {
    await this.written.catch(() => {});
    await this.file.close();
  }

  private async writeQueued(): Promise<void> {
    const { folder } = this.files;
    const { bavail, bsize } = await statfs(folder);
    const bytes = Buffer.concat(this.queued);
    this.queued = [];
    if (bavail * bsize < this.reserveBytes + bytes.length)
      throw new RyokanError(
        'no-space',
        msg(
          'migration.noRollbackSpace',
        )`'${folder}' has no space for the data that the migration overwrites in the replica. Free up space there, or migrate when the guest writes less`,
      );
    await this.file.writeFile(bytes);
    await this.file.datasync();
  }
}
