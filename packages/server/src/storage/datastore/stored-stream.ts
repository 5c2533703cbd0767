/** Provides random read access to a stream in a datastore. */
import { withPooledBuffer } from '../../host/native/buffer-pool.ts';
import { mapConcurrent } from '../../util/map-concurrent.ts';
import type { StoredBackup } from './datastore.ts';
import type { DynamicIndex } from './index-file.ts';

const mib = 1024 ** 2;
/**
 * Chunk sizes that may indicate a hole. Long holes are split into chunks of the maximum size, which is 4 MiB
 * in Ryokan and 16 MiB in the Proxmox Backup client.
 */
const holeSizes: ReadonlySet<number> = new Set([4 * mib, 16 * mib]);

/** Limits for the chunks of one stream that are transferred at once, to hide the latency of the storage. */
export const maxChunksInFlight = 16;
export const maxBytesInFlight = 24 * mib;

/** Limit for the chunks that `visitData` holds, if all are as large as the largest. */
const maxVisitedBytes = 64 * mib;

interface Part {
  readonly digest: string;
  readonly start: number;
  readonly end: number;
}

export interface StreamPiece {
  /** Hex digest of the whole chunk. */
  readonly digest: string;
  readonly offset: number;
  readonly length: number;
  readonly isWhole: boolean;
}

export class StoredStream {
  readonly size: number;
  /** The parts that have been used, by number. */
  private readonly known = new Map<number, Part>();
  /** The current chunk and those that are read ahead, by digest. */
  private requested = new Map<string, Promise<Buffer>>();
  private current: { readonly number: number; readonly start: number; readonly data: Buffer } | undefined;
  /** Number of chunks to read ahead. It grows while the stream is read sequentially. */
  private readAhead = 0;
  private onPartDone: ((part: Part) => void) | undefined;

  constructor(
    private readonly backup: Pick<StoredBackup, 'chunk' | 'zeros'>,
    private readonly index: DynamicIndex,
  ) {
    this.size = index.size;
  }

  /**
   * Calls `onProgress` with the fraction of the data in `streams` that has been read, in whatever order. A chunk counts once,
   * when the reader has finished with it. Holes take no time and do not count.
   */
  static reportProgress(streams: readonly StoredStream[], onProgress: (fraction: number) => void): void {
    const unread = new Set(
      streams.flatMap((stream) => stream.parts(0, stream.index.count).filter((part) => !stream.isZero(part))),
    );
    const totalBytes = [...unread].reduce((sum, { start, end }) => sum + end - start, 0);
    let doneBytes = 0;
    for (const stream of streams)
      stream.onPartDone = (part) => {
        if (!unread.delete(part)) return;
        doneBytes += part.end - part.start;
        onProgress(doneBytes / totalBytes);
      };
  }

  /** Reads `length` bytes at `offset`. Rejects if the range extends past the end of the stream. */
  async read(offset: number, length: number): Promise<Buffer> {
    const parts: Buffer[] = [];
    for await (const piece of this.pieces(offset, length)) parts.push(piece);
    return parts.length === 1 ? (parts[0] as Buffer) : Buffer.concat(parts);
  }

  /** Like `read`, without the cost of promises. Returns undefined unless the range is in the chunk that was read last. */
  readIfLoaded(offset: number, length: number): Buffer | undefined {
    if (!this.current) return undefined;
    const { start, data } = this.current;
    const begin = offset - start;
    return begin >= 0 && begin + length <= data.length ? data.subarray(begin, begin + length) : undefined;
  }

  async *pieces(offset: number, length: number): AsyncGenerator<Buffer> {
    const end = offset + length;
    if (end > this.size) throw new Error('the archive ends too early');
    for (let position = offset, number = this.find(offset); position < end; number++) {
      const part = this.part(number);
      const data = await this.load(number);
      yield data.subarray(position - part.start, Math.min(end, part.end) - part.start);
      position = part.end;
    }
  }

  /**
   * Passes the data in a range to `visit`, several chunks at a time and in any order. `position` is relative to `offset`.
   * Chunks of zeros are skipped. `data` is valid only until `visit` resolves. Settles only after all calls have.
   */
  async visitData(
    offset: number,
    length: number,
    visit: (position: number, data: Buffer) => Promise<void>,
  ): Promise<void> {
    const end = offset + length;
    if (end > this.size) throw new Error('the archive ends too early');
    const parts = this.parts(this.find(offset), this.find(end - 1) + 1).filter((part) => !this.isZero(part));
    const largest = parts.reduce((bytes, part) => Math.max(bytes, part.end - part.start), 1);
    const concurrency = Math.max(2, Math.min(maxChunksInFlight, Math.floor(maxVisitedBytes / largest)));
    await mapConcurrent(parts.length, concurrency, (number) =>
      withPooledBuffer(async (memory) => {
        const part = parts[number] as Part;
        const data = await this.backup.chunk(part.digest, memory);
        if (data.length < part.end - part.start) throw new Error('the archive is damaged');
        const from = Math.max(offset, part.start);
        await visit(from - offset, data.subarray(from - part.start, Math.min(end, part.end) - part.start));
        this.onPartDone?.(part);
      }),
    );
  }

  /** Yields each chunk that overlaps the given range, with the offset and length of the overlap. */
  *chunksIn(offset: number, length: number): Generator<StreamPiece> {
    const end = offset + length;
    for (let position = offset, number = this.find(offset); position < end; number++) {
      const part = this.part(number);
      const stop = Math.min(end, part.end);
      const isWhole = position === part.start && stop === part.end;
      yield { digest: part.digest, offset: position, length: stop - position, isWhole };
      position = stop;
    }
  }

  /**
   * Returns the data extents within the given range, relative to `offset`. Holes are detected by chunk
   * digest, without reading any data.
   */
  ranges(offset: number, length: number): { readonly offset: number; readonly length: number }[] {
    const end = offset + length;
    const found: { offset: number; length: number }[] = [];
    for (let position = offset, number = this.find(offset); position < end; number++) {
      const part = this.part(number);
      const stop = Math.min(end, part.end);
      const isHole = part.start >= offset && part.end <= end && this.isZero(part);
      const last = found.at(-1);
      if (!isHole && last && last.offset + last.length === position - offset) last.length += stop - position;
      else if (!isHole) found.push({ offset: position - offset, length: stop - position });
      position = stop;
    }
    return found;
  }

  private part(number: number): Part {
    const { index, known } = this;
    const part = known.get(number) ?? {
      digest: index.digest(number).toString('hex'),
      start: index.offsetOf(number),
      end: index.offsetOf(number + 1),
    };
    known.set(number, part);
    return part;
  }

  private parts(from: number, to: number): Part[] {
    return Array.from({ length: Math.min(to, this.index.count) - from }, (_, step) => this.part(from + step));
  }

  private isZero({ digest, start, end }: Part): boolean {
    return holeSizes.has(end - start) && this.backup.zeros(end - start).includes(digest);
  }

  private async load(number: number): Promise<Buffer> {
    const { current, requested } = this;
    if (current?.number === number) return current.data;
    if (current) this.onPartDone?.(this.part(current.number));
    this.readAhead = current?.number === number - 1 ? Math.min(maxChunksInFlight - 1, this.readAhead + 2) : 0;
    this.requested = new Map();
    const request = ({ digest }: Part) => {
      const data = this.requested.get(digest) ?? requested.get(digest) ?? this.backup.chunk(digest);
      this.requested.set(digest, data);
      return data;
    };
    const part = this.part(number);
    const loading = request(part);
    // An error is reported only if the caller gets to that chunk.
    for (const next of this.parts(number + 1, number + 1 + this.readAhead))
      if (next.end - part.end <= maxBytesInFlight) request(next).catch(() => {});
    const data = (await loading).subarray(0, part.end - part.start);
    this.current = { number, start: part.start, data };
    return data;
  }

  /** Returns the index of the part that contains the given stream position. */
  private find(position: number): number {
    let [low, high] = [0, this.index.count];
    while (low < high) {
      const middle = (low + high) >> 1;
      if (this.index.offsetOf(middle + 1) <= position) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}
