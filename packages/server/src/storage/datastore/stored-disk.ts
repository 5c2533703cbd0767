/** Provides random read access to a disk in a datastore. */

import { boundedCache } from '../../util/bounded-cache.ts';
import type { Extent } from '../images/nbd/client.ts';
import type { ServedDisk } from '../images/nbd/server.ts';
import type { StoredBackup } from './datastore.ts';
import { chunkSize, type FixedIndex } from './index-file.ts';

/** Number of decompressed chunks to cache. A booting guest makes many small, scattered reads. */
const maxCachedChunks = 24;

export class StoredDisk implements ServedDisk {
  readonly size: number;
  private readonly zeros: ReadonlySet<string>;
  private readonly recent = boundedCache<string, Promise<Buffer>>(maxCachedChunks);

  constructor(
    private readonly backup: Pick<StoredBackup, 'chunk' | 'zeros'>,
    private readonly index: FixedIndex,
  ) {
    this.size = index.size;
    this.zeros = index.zeroDigests(backup);
  }

  async read(offset: number, length: number): Promise<Buffer> {
    const result = Buffer.alloc(length);
    for (let done = 0; done < length;) {
      const chunk = Math.floor((offset + done) / chunkSize);
      const begin = offset + done - this.index.offsetOf(chunk);
      const part = Math.min(length - done, this.index.lengthOf(chunk) - begin);
      const digest = this.digest(chunk);
      if (!this.zeros.has(digest)) (await this.chunk(digest)).copy(result, done, begin, begin + part);
      done += part;
    }
    return result;
  }

  extents(offset: number, length: number): readonly Extent[] {
    const extents: { length: number; zero: boolean }[] = [];
    const end = offset + length;
    for (const run of this.index.runs(Math.floor(offset / chunkSize), Math.ceil(end / chunkSize))) {
      const part = Math.min(end, run.offset + run.length) - Math.max(offset, run.offset);
      const zero = this.zeros.has(run.digest.toString('hex'));
      const last = extents.at(-1);
      if (last?.zero === zero) last.length += part;
      else extents.push({ length: part, zero });
    }
    return extents;
  }

  private digest(chunk: number): string {
    return this.index.digest(chunk).toString('hex');
  }

  private chunk(digest: string): Promise<Buffer> {
    const cached = this.recent.get(digest) ?? this.backup.chunk(digest);
    this.recent.set(digest, cached);
    // Do not cache failures, because a later read may succeed.
    cached.catch(() => this.recent.delete(digest));
    return cached;
  }
}
