/**
 * Writes and reads datastore streams using content-defined chunking, so that the chunks after an insertion
 * stay the same. The chunk boundaries are specific to Ryokan, but readers accept any boundaries.
 */
import { createHash } from 'node:crypto';
import { releasePooledBuffer, takePooledBuffer } from '../../host/native/buffer-pool.ts';
import { addZeros, type ChunkSink, digestOf, type StoredBackup } from './datastore.ts';
import { DynamicIndex, type StreamChunk } from './index-file.ts';
import { maxBytesInFlight, maxChunksInFlight, type StoredStream } from './stored-stream.ts';

const mib = 1024 ** 2;
/**
 * Minimum and maximum chunk size in bytes. A chunk ends where the top 20 bits of the hash are zero, which
 * happens every 1 MiB on average.
 */
const minChunkBytes = mib / 4;
const maxChunkBytes = 4 * mib;
/** Small writes are collected up to this size before the chunker sees them. A pooled buffer has this much to spare. */
const scanBytes = 64 * 1024;
const isBoundary = (hash: number): boolean => hash >>> 12 === 0;

/** Gear hash table, with a fixed pseudorandom number for each byte value. */
const gear = new Int32Array(
  Array.from({ length: 256 }, (_, byte) =>
    createHash('sha256').update(`ryokan chunks ${byte}`).digest().readInt32LE(0),
  ),
);

/** Finds chunk boundaries in a stream that arrives incrementally. */
export class Chunker {
  private length = 0;
  private hash = 0;

  /**
   * Returns the offset in `data` at which the current chunk ends, or undefined if the chunk continues past
   * `data`. After a boundary, call again with the remaining data.
   */
  cut(data: Buffer): number | undefined {
    // The hash depends only on the last 32 bytes, so skip ahead to 32 bytes before the earliest possible
    // boundary.
    let position = Math.max(0, Math.min(data.length, minChunkBytes - 32 - this.length));
    let { hash } = this;
    const end = Math.min(data.length, maxChunkBytes - this.length);
    // Skip four bytes at a time while none of them is a boundary, which is twice as fast.
    const words = new DataView(data.buffer, data.byteOffset, data.length);
    const table = gear;
    for (; position + 4 <= end; position += 4) {
      const word = words.getInt32(position, true);
      const first = ((hash << 1) + (table[word & 0xff] as number)) | 0;
      const second = ((first << 1) + (table[(word >> 8) & 0xff] as number)) | 0;
      const third = ((second << 1) + (table[(word >> 16) & 0xff] as number)) | 0;
      const fourth = ((third << 1) + (table[word >>> 24] as number)) | 0;
      if (isBoundary(first) || isBoundary(second) || isBoundary(third) || isBoundary(fourth)) break;
      hash = fourth;
    }
    for (; position < end; position++) {
      hash = ((hash << 1) + (table[data[position] as number] as number)) | 0;
      if (isBoundary(hash) && this.length + position + 1 >= minChunkBytes) return this.begin(position + 1);
    }
    if (this.length + end === maxChunkBytes) return this.begin(end);
    this.length += data.length;
    this.hash = hash;
    return undefined;
  }

  /** Forces a chunk boundary at the current position. */
  restart(): void {
    this.length = 0;
    this.hash = 0;
  }

  private begin(end: number): number {
    this.restart();
    return end;
  }
}

/** Splits a stream into chunks and stores several at a time. `index` and `stored` are complete only after `finish`. */
export class StreamWriter {
  readonly index = new DynamicIndex();
  /** Number of input bytes. The next field is the number of bytes newly stored after compression. */
  taken = 0;
  stored = 0;
  /** Hex digests of stored chunks that could not be read. The stream does not refer to them. */
  readonly unreadable = new Set<string>();
  private readonly chunker = new Chunker();
  /** Holds the `filled` bytes that are in no chunk yet. The chunker has seen the first `scanned` of them. */
  private memory: Buffer | undefined;
  private filled = 0;
  private scanned = 0;
  /** The chunks that are not in the index yet, in stream order. */
  private readonly pending: { readonly length: number; readonly added: Promise<StreamChunk[]> }[] = [];
  /** The chunks that are being stored, by digest, so that repeated content is stored once. */
  private readonly storing = new Map<string, Promise<void>>();

  constructor(private readonly sink: ChunkSink) {}

  /** Appends a copy of the data. Retaining many small buffers instead would cause full garbage collections. */
  async write(bytes: Buffer): Promise<void> {
    this.taken += bytes.length;
    for (let offset = 0; offset < bytes.length;) {
      this.memory ??= await takePooledBuffer();
      const count = Math.min(bytes.length - offset, this.scanned + scanBytes - this.filled);
      this.memory.set(count === bytes.length ? bytes : bytes.subarray(offset, offset + count), this.filled);
      this.filled += count;
      offset += count;
      if (this.filled === this.scanned + scanBytes) await this.scan();
    }
  }

  /** Appends zeros. Long holes in sparse files reuse one zero chunk, so they take almost no time or space. */
  async zeros(length: number): Promise<void> {
    if (length < 2 * maxChunkBytes) return this.write(Buffer.alloc(length));
    await this.finish();
    this.chunker.restart();
    let left = length;
    for (; left >= maxChunkBytes; left -= maxChunkBytes) {
      const { digest, stored } = await addZeros(this.sink, maxChunkBytes);
      this.stored += stored;
      this.taken += maxChunkBytes;
      this.index.add(digest, maxChunkBytes);
    }
    if (left > 0) await this.write(Buffer.alloc(left));
  }

  /**
   * Appends a range of an earlier stream in the same datastore. Whole chunks are referenced without being
   * read.
   */
  async copy(source: StoredStream, offset: number, length: number): Promise<void> {
    for (const piece of source.chunksIn(offset, length)) {
      if (piece.isWhole) {
        await this.finish();
        this.chunker.restart();
        if (await this.sink.reuse(piece.digest)) {
          this.index.add(Buffer.from(piece.digest, 'hex'), piece.length);
          this.taken += piece.length;
          continue;
        }
      }
      await this.write(await source.read(piece.offset, piece.length));
    }
  }

  /** Stores any buffered data as a chunk, and waits until all chunks are stored. */
  async finish(): Promise<void> {
    while (this.scanned < this.filled) await this.scan();
    if (this.filled > 0) await this.flush(this.filled);
    while (this.pending.length > 0) await this.indexOldest();
  }

  /** Waits for the chunks in flight and ignores their errors, so that nothing is written after a backup has failed. */
  async close(): Promise<void> {
    await Promise.allSettled(this.pending.map(({ added }) => added));
  }

  private async scan(): Promise<void> {
    const end = this.memory && this.chunker.cut(this.memory.subarray(this.scanned, this.filled));
    if (end === undefined) this.scanned = this.filled;
    else await this.flush(this.scanned + end);
  }

  /** Starts to store the first `length` bytes as a chunk, and moves the rest to a new buffer. */
  private async flush(length: number): Promise<void> {
    const { memory, filled, pending } = this;
    if (!memory) return;
    this.memory = await takePooledBuffer();
    [this.filled, this.scanned] = [memory.copy(this.memory, 0, length, filled), 0];
    const added = this.add(memory.subarray(0, length));
    // `indexOldest` reports the error. A failed operation may still be using the buffer.
    added.then(() => releasePooledBuffer(memory)).catch(() => {});
    pending.push({ length, added });
    while (pending.length >= maxChunksInFlight || totalLength(pending) >= maxBytesInFlight)
      await this.indexOldest();
  }

  /** A chunk that failed stays pending, so that the stream can never finish without it. */
  private async indexOldest(): Promise<void> {
    for (const { digest, length } of (await this.pending[0]?.added) ?? []) this.index.add(digest, length);
    this.pending.shift();
  }

  private async add(chunk: Buffer): Promise<StreamChunk[]> {
    const digest = await digestOf(chunk, this.sink.key);
    const name = digest.toString('hex');
    const stored = this.storing.get(name) ?? this.store(name, chunk).finally(() => this.storing.delete(name));
    this.storing.set(name, stored);
    await stored;
    if (!this.unreadable.has(name) || chunk.length === 1) return [{ digest, length: chunk.length }];
    // A server keeps its corrupt copy, so this stream gets two other chunks.
    const half = chunk.length >> 1;
    return [...(await this.add(chunk.subarray(0, half))), ...(await this.add(chunk.subarray(half)))];
  }

  private async store(name: string, chunk: Buffer): Promise<void> {
    // Storing an unreadable chunk again repairs the earlier backups if the chunk is in quarantine.
    if (!this.unreadable.has(name) && (await this.sink.reuse(name))) return;
    const size = await this.sink.insert(name, chunk);
    this.stored += size;
  }
}

const totalLength = (items: readonly { readonly length: number }[]): number =>
  items.reduce((sum, { length }) => sum + length, 0);

/** Yields the content of a stream chunk by chunk. */
export async function* readStream(backup: StoredBackup, index: DynamicIndex): AsyncGenerator<Buffer> {
  for (const { digest } of index) yield await backup.chunk(digest.toString('hex'));
}
