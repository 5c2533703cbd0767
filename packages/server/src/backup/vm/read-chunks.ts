/** Chooses the chunks of 4 MiB that a backup reads, and their order. Archives and datastores process them concurrently. */

import type { ChunkOrder } from '../../guests/qemu/point-in-time/overwrite-buffer.ts';
import { extentsIn, type Piece } from '../../storage/copy/blocks/ranges.ts';
import { readBlocks } from '../../storage/copy/blocks/reader.ts';
import { chunkSize } from '../../storage/datastore/index-file.ts';
import { maxNbdRangeBytes, type NbdClient } from '../../storage/images/nbd/client.ts';
import { mapConcurrent } from '../../util/map-concurrent.ts';
import type { ReadLimits } from '../../util/rate-limit.ts';

export interface ReadChunksOptions extends ReadLimits {
  /** Number of chunks that are being read or processed at a time. Defaults to `workers`. */
  readonly depth?: number;
  readonly order?: ChunkOrder | undefined;
  /** The numbers of the chunks to process, in ascending order. Defaults to all chunks. */
  readonly only?: Uint32Array;
  readonly signal: AbortSignal;
}

export interface Chunk {
  readonly number: number;
  readonly length: number;
  /** Absent if the chunk was not read. The buffer is reused once the chunk is processed. */
  readonly data?: Buffer;
}

/**
 * Calls `process` once for each chunk of the disk, in any order. `dataBytes` returns what a chunk counts toward the rate
 * limit, or 0 if it need not be read.
 */
export function readChunks(
  disk: Pick<NbdClient, 'size' | 'read'>,
  dataBytes: (chunk: number) => number,
  { limit, workers, depth = workers, order, only, signal }: ReadChunksOptions,
  process: (chunk: Chunk) => Promise<void>,
): Promise<void> {
  const count = Math.ceil(disk.size / chunkSize);
  if (order && only)
    for (let chunk = 0, next = 0; chunk < count; chunk++) {
      if (only[next] === chunk) next++;
      else order.release(chunk);
    }
  // The reader takes a chunk as late as possible, so one that a guest write is waiting for comes next.
  function* chunks(): Generator<Piece> {
    for (let position = 0; position < (only?.length ?? count); position++) {
      const number = order?.next() ?? only?.[position] ?? position;
      const [offset, zero] = [number * chunkSize, dataBytes(number) === 0];
      if (zero) order?.release(number);
      yield { offset, length: Math.min(chunkSize, disk.size - offset), zero };
    }
  }
  const read = async (offset: number, data: Buffer) => {
    await limit.throttle(dataBytes(offset / chunkSize), signal);
    await disk.read(offset, data);
    order?.release(offset / chunkSize);
  };
  const options = { depth: Math.max(depth, workers), maxReads: workers, signal };
  return readBlocks({ read }, chunks(), options, ({ offset, length, data }) =>
    process({ number: offset / chunkSize, length, data }),
  );
}

/** Returns the numbers below `count` that pass the test. */
export function chunksWhere(count: number, test: (chunk: number) => boolean): Uint32Array {
  const found: number[] = [];
  for (let chunk = 0; chunk < count; chunk++) if (test(chunk)) found.push(chunk);
  return Uint32Array.from(found);
}

/** A disk of 16 TiB needs 16,384 queries. One at a time, each would wait twice for the scheduler of a busy node. */
const maxConcurrentQueries = 128;
const chunksPerQuery = maxNbdRangeBytes / chunkSize;

/**
 * Returns the number of bytes in each chunk that belong to non-zero extents. With `wanted`, the result is valid only
 * for the chunks that are not 0 there.
 */
export async function dataBytesByChunk(
  disk: Pick<NbdClient, 'extents'>,
  size: number,
  wanted?: Uint32Array,
): Promise<Uint32Array> {
  const chunks = new Uint32Array(Math.ceil(size / chunkSize));
  await mapConcurrent(Math.ceil(size / maxNbdRangeBytes), maxConcurrentQueries, async (range) => {
    if (wanted && !wanted.subarray(range * chunksPerQuery, (range + 1) * chunksPerQuery).some(Boolean))
      return;
    const start = range * maxNbdRangeBytes;
    const queried = { offset: start, length: Math.min(maxNbdRangeBytes, size - start) };
    for await (const { offset, length, zero } of extentsIn(disk, queried))
      for (let at = offset; !zero && at < offset + length;) {
        const chunk = Math.floor(at / chunkSize);
        const next = Math.min(offset + length, (chunk + 1) * chunkSize);
        chunks[chunk] = (chunks[chunk] ?? 0) + next - at;
        at = next;
      }
  });
  return chunks;
}
