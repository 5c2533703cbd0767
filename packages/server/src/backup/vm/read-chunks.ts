/** Reads a disk in chunks of 4 MiB, which archives and datastores then process concurrently. */
import type { ChunkOrder } from '../../guests/qemu/point-in-time/overwrite-buffer.ts';
import { withPooledBuffer } from '../../host/native/buffer-pool.ts';
import { chunkSize } from '../../storage/datastore/index-file.ts';
import { maxNbdRangeBytes, type NbdClient } from '../../storage/images/nbd/client.ts';
import { ConcurrencyLimit } from '../../util/concurrency-limit.ts';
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
  const reads = new ConcurrencyLimit(workers, Number.POSITIVE_INFINITY);
  const read = async (position: number, memory: Buffer): Promise<Chunk> => {
    signal.throwIfAborted();
    // Choose the chunk as late as possible, so that one that a guest write is waiting for comes next.
    const number = order?.next() ?? only?.[position] ?? position;
    const length = Math.min(chunkSize, disk.size - number * chunkSize);
    const data = dataBytes(number) > 0 ? memory.subarray(0, length) : undefined;
    if (data) {
      await limit.throttle(dataBytes(number), signal);
      await disk.read(number * chunkSize, data);
    }
    order?.release(number);
    return { number, length, data };
  };
  return mapConcurrent(only?.length ?? count, Math.max(depth, workers), (position) =>
    withPooledBuffer(async (memory) => process(await reads.run(() => read(position, memory)))),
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
    const rangeEnd = Math.min(size, (range + 1) * maxNbdRangeBytes);
    for (let offset = range * maxNbdRangeBytes; offset < rangeEnd; ) {
      for (const { length, zero } of await disk.extents(offset, rangeEnd - offset)) {
        const end = Math.min(rangeEnd, offset + length);
        while (!zero && offset < end) {
          const chunk = Math.floor(offset / chunkSize);
          const next = Math.min(end, (chunk + 1) * chunkSize);
          chunks[chunk] = (chunks[chunk] ?? 0) + next - offset;
          offset = next;
        }
        offset = end;
      }
    }
  });
  return chunks;
}
