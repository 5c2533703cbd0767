/**
 * Brings an existing disk to a given content by writing only what differs. The content is described by one digest per
 * chunk and a function that fetches a chunk, so it can come from any source. Both steps can be repeated after an
 * interruption, because neither relies on a record of its progress.
 */

import { releasePooledBuffer, takePooledBuffer, withPooledBuffer } from '../../../host/native/buffer-pool.ts';
import { mapConcurrent } from '../../../util/map-concurrent.ts';
import type { NbdClient } from '../../images/nbd/client.ts';
import { isAllZeros } from './compare.ts';
import { chunksIn } from './ranges.ts';
import { type ReadDisk, readBlocks } from './reader.ts';
import { writeDifferences } from './writer.ts';

/** The size of a pooled buffer. Only the last chunk may be shorter. */
export const chunkBytes = 4 * 1024 ** 2;

/** A disk may be larger than its content. The rest of the disk must then read as zeros. */
export interface ChunkedContent {
  readonly size: number;
  digest(chunk: number): Buffer;
  isZero(chunk: number): boolean;
  /** Computes the digest that `digest` returns for this data. */
  hash(data: Buffer): Promise<Buffer>;
  /** Returns the verified data of a chunk, and may use `memory` for it. */
  fetch(chunk: number, memory: Buffer): Promise<Buffer>;
}

export interface ChunkOptions {
  /** Number of chunks that are processed at a time. */
  readonly concurrency: number;
  readonly signal: AbortSignal;
  /** Reports the completed fraction, from 0 to 1. */
  readonly onProgress?: (fraction: number) => void;
}

/** A set of chunk numbers with one bit per chunk, which is 32 KiB for a disk of 1 TiB. */
export class ChunkSet {
  size = 0;
  private readonly bits: Uint8Array;

  constructor(diskBytes: number) {
    this.bits = new Uint8Array(Math.ceil(diskBytes / chunkBytes / 8));
  }

  /** Adds a chunk that is not in the set yet. */
  add(chunk: number): void {
    this.bits[chunk >> 3] = (this.bits[chunk >> 3] ?? 0) | (1 << (chunk & 7));
    this.size++;
  }

  *[Symbol.iterator](): Generator<number> {
    for (let index = 0; index < this.bits.length; index++)
      for (let bit = 0, byte = this.bits[index] ?? 0; byte >> bit !== 0; bit++)
        if ((byte >> bit) & 1) yield index * 8 + bit;
  }
}

export class ChangedChunks extends ChunkSet {
  /** The number of chunks that have only zeros now, and therefore need new space on a thin storage. */
  empty = 0;

  override add(chunk: number, isEmpty = false): void {
    super.add(chunk);
    if (isEmpty) this.empty++;
  }
}

const lengthIn = (size: number, chunk: number): number =>
  Math.max(0, Math.min(chunkBytes, size - chunk * chunkBytes));

const hasData = (content: ChunkedContent, chunk: number): boolean =>
  lengthIn(content.size, chunk) > 0 && !content.isZero(chunk);

/** Compares the digests of two contents of the same size, without reading any data. */
export function compareDigests(
  present: Pick<ChunkedContent, 'digest' | 'isZero'>,
  wanted: Pick<ChunkedContent, 'digest' | 'size'>,
): ChangedChunks {
  const changed = new ChangedChunks(wanted.size);
  for (let chunk = 0; chunk * chunkBytes < wanted.size; chunk++)
    if (!present.digest(chunk).equals(wanted.digest(chunk))) changed.add(chunk, present.isZero(chunk));
  return changed;
}

/** Reads and hashes the disk, except for its holes. */
export async function findChangedChunks(
  disk: ReadDisk,
  wanted: ChunkedContent,
  { concurrency, signal, onProgress }: ChunkOptions,
): Promise<ChangedChunks> {
  assertFits(disk, wanted);
  const changed = new ChangedChunks(disk.size);
  const matches = async (chunk: number, data: Buffer) => {
    if (!hasData(wanted, chunk)) return isAllZeros(data);
    const length = lengthIn(wanted.size, chunk);
    const digest = await wanted.hash(data.subarray(0, length));
    return digest.equals(wanted.digest(chunk)) && isAllZeros(data.subarray(length));
  };
  let done = 0;
  const chunks = chunksIn(disk, disk.size, chunkBytes);
  await readBlocks(disk, chunks, { depth: concurrency, signal }, async ({ offset, length, data }) => {
    const first = offset / chunkBytes;
    if (!data) {
      for (let chunk = first; chunk * chunkBytes < offset + length; chunk++)
        if (hasData(wanted, chunk)) changed.add(chunk, true);
    } else if (!(await matches(first, data))) changed.add(first, isAllZeros(data));
    done += length;
    onProgress?.(done / disk.size);
  });
  return changed;
}

/** Pooled buffers by chunk number. Each holds the verified data of its chunk, followed by zeros. */
export type LoadedChunks = Map<number, Buffer>;

/**
 * Fetches the chunks, so that a damaged source is noticed before the first write. With `loaded`, they stay in memory
 * for `writeChunks`. Otherwise they are discarded.
 */
export const verifyChunks = (
  wanted: ChunkedContent,
  chunks: ChunkSet,
  options: ChunkOptions,
  loaded?: LoadedChunks,
): Promise<void> =>
  forEachChunk(chunks, options, async (chunk) => {
    if (loaded) loaded.set(chunk, await loadChunk(wanted, chunk));
    else await withPooledBuffer((memory) => fetchChunk(wanted, chunk, memory));
  });

/**
 * Writes the blocks of these chunks that differ, and returns their size in bytes. It takes the chunks in `loaded` out of
 * that map instead of fetching them. The caller must flush the disk.
 */
export async function writeChunks(
  disk: Pick<NbdClient, 'size' | 'read' | 'write' | 'writeZeroes'>,
  wanted: ChunkedContent,
  chunks: ChunkSet,
  options: ChunkOptions,
  loaded?: LoadedChunks,
): Promise<number> {
  assertFits(disk, wanted);
  let written = 0;
  await forEachChunk(chunks, options, async (chunk) => {
    const [offset, length] = [chunk * chunkBytes, lengthIn(disk.size, chunk)];
    const memory = loaded?.get(chunk) ?? (await loadChunk(wanted, chunk));
    loaded?.delete(chunk);
    await withPooledBuffer(async (other) => {
      const present = other.subarray(0, length);
      await disk.read(offset, present);
      const bytes = await writeDifferences(disk, offset, present, memory.subarray(0, length));
      written += bytes;
    });
    releasePooledBuffer(memory);
  });
  return written;
}

/** Returns a pooled buffer with the data of the chunk, followed by zeros. */
async function loadChunk(wanted: ChunkedContent, chunk: number): Promise<Buffer> {
  const memory = await takePooledBuffer();
  const fetched = await fetchChunk(wanted, chunk, memory);
  return memory.fill(0, fetched.copy(memory), chunkBytes);
}

/** Returns an empty buffer for a chunk of zeros. */
async function fetchChunk(wanted: ChunkedContent, chunk: number, memory: Buffer): Promise<Buffer> {
  if (!hasData(wanted, chunk)) return memory.subarray(0, 0);
  const [data, length] = [await wanted.fetch(chunk, memory), lengthIn(wanted.size, chunk)];
  if (data.length !== length) throw new Error(`chunk ${chunk} has ${data.length} bytes instead of ${length}`);
  return data;
}

function forEachChunk(
  chunks: ChunkSet,
  { concurrency, signal, onProgress }: ChunkOptions,
  work: (chunk: number) => Promise<void>,
): Promise<void> {
  const numbers = chunks[Symbol.iterator]();
  let done = 0;
  return mapConcurrent(chunks.size, concurrency, async () => {
    signal.throwIfAborted();
    const next = numbers.next();
    if (!next.done) await work(next.value);
    done++;
    onProgress?.(done / chunks.size);
  });
}

function assertFits(disk: { readonly size: number }, wanted: ChunkedContent): void {
  if (disk.size < wanted.size) throw new Error(`the disk has ${disk.size} bytes, but needs ${wanted.size}`);
}
