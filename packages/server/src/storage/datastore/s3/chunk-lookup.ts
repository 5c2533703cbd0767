/**
 * Finds out which of many chunks a bucket has, for one backup. It asks for each chunk or lists all chunks of the
 * bucket, whichever costs less. An archived chunk counts as missing, because a restore could not read it.
 */
import pLimit from 'p-limit';
import { mapConcurrent } from '../../../util/map-concurrent.ts';
import { minBlobBytes } from '../blob.ts';
import { DigestSet } from '../digest-set.ts';
import { maxConcurrentRequests } from './client.ts';
import { chunkKey, chunksFolder } from './layout.ts';
import { type BucketPlace, chunkListings, forEachChunk } from './listing.ts';

/** A page of a listing costs about as much time and money as this many HEAD requests. */
const headsPerPage = 10;
const chunksPerPage = 1000;
/** A short backup lists the bucket only once. */
const listingMaxAgeMs = 300_000;

export class ChunkLookup {
  private listing: { readonly chunks: DigestSet; readonly endMs: number } | undefined;
  private listingPages: number | undefined;
  /** Lets concurrent lookups share a listing. */
  private readonly queue = pLimit(1);

  constructor(
    private readonly place: BucketPlace,
    private readonly signal: AbortSignal | undefined,
  ) {}

  /** Returns false for a chunk that is missing, archived or too short to have any content. */
  has(digest: string): Promise<boolean> {
    return this.place.client.has(this.place.prefix + chunkKey(digest), minBlobBytes + 1);
  }

  /** The result can include chunks that are only missing from a listing. `has` has the last word. */
  findMissing(digests: readonly string[]): Promise<string[]> {
    return this.queue(async () => {
      const unlisted = this.notListed(digests);
      if (await this.isListingCheaper(unlisted.length)) {
        await this.list();
        return this.notListed(unlisted);
      }
      const missing: string[] = [];
      await mapConcurrent(unlisted.length, maxConcurrentRequests, async (number) => {
        this.signal?.throwIfAborted();
        const digest = unlisted[number] as string;
        if (!(await this.has(digest))) missing.push(digest);
      });
      return missing;
    });
  }

  private notListed(digests: readonly string[]): string[] {
    const { listing } = this;
    const isRecent = listing && performance.now() - listing.endMs < listingMaxAgeMs;
    return digests.filter((digest) => !(isRecent && listing.chunks.has(digest)));
  }

  private async isListingCheaper(count: number): Promise<boolean> {
    if (count <= chunkListings * headsPerPage) return false;
    const { client, prefix } = this.place;
    // Two hex digits select one chunk in 256.
    this.listingPages ??= ((await client.list(`${prefix}${chunksFolder}00`)).length * 256) / chunksPerPage;
    return count > this.listingPages * headsPerPage;
  }

  private async list(): Promise<void> {
    const chunks = new DigestSet();
    await forEachChunk(this.place, this.signal, (digest, { size, archiveClass }) => {
      if (size > minBlobBytes && archiveClass === undefined) chunks.add(Buffer.from(digest, 'hex'));
    });
    this.listing = { chunks, endMs: performance.now() };
  }
}
