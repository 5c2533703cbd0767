/** Copies a disk in constant memory, keeps its holes, and verifies the copy. */

import { createCipheriv } from 'node:crypto';
import { crc32 } from 'node:zlib';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { withPooledBuffer } from '../../../host/native/buffer-pool.ts';
import { chunkBytes } from '../../../storage/copy/blocks/changed-chunks.ts';
import { splitAtZeros } from '../../../storage/copy/blocks/compare.ts';
import { type Block, chunksIn } from '../../../storage/copy/blocks/ranges.ts';
import { readBlocks } from '../../../storage/copy/blocks/reader.ts';
import { WriteQueue, writeBlock } from '../../../storage/copy/blocks/writer.ts';
import type { NewImage } from '../../../storage/images/image-writer.ts';
import { maxNbdRangeBytes, type NbdClient } from '../../../storage/images/nbd/client.ts';
import type { ByteRange, DiskReader } from '../source.ts';
import { ChunkDigests, digestChunk } from './chunk-digests.ts';

const partSize = chunkBytes;
const maxPartsInFlight = 4;
const checkpointIntervalMs = 10_000;

/** `crc` covers the position and content of all data before `offset`. Holes cost no time to check. */
export interface Checkpoint {
  readonly offset: number;
  readonly crc: number;
}

export const invalidData = (): RyokanError =>
  new RyokanError(
    'failed',
    msg`[assistant.invalidData] the source sent data that does not match the size of the disk`,
  );

const isLength = (value: number): boolean => Number.isSafeInteger(value) && value >= 0;

/** Streams a range, and checks the lengths that the source claims. */
async function* rangeOf(reader: DiskReader, range: ByteRange): AsyncGenerator<Buffer | number> {
  let left = range.length;
  for await (const item of reader.read(range)) {
    const bytes = typeof item === 'number' ? item : item.length;
    left -= bytes;
    if (!isLength(bytes) || left < 0) throw invalidData();
    yield item;
  }
  if (left > 0)
    throw new RyokanError(
      'unavailable',
      msg`[assistant.truncated] the source stopped sending before the end of the disk`,
    );
}

export async function readInto(reader: DiskReader, offset: number, data: Buffer): Promise<void> {
  let filled = 0;
  data.fill(0);
  for await (const item of rangeOf(reader, { offset, length: data.length }))
    filled += typeof item === 'number' ? item : item.copy(data, filled);
}

/** Streams a disk from `start`. */
async function* contentOf(reader: DiskReader, start: number): AsyncGenerator<Buffer | number> {
  let position = start;
  let previousEnd = 0;
  for (const { offset, length } of (await reader.allocatedRanges?.()) ?? [
    { offset: 0, length: reader.size },
  ]) {
    const end = offset + length;
    if (!isLength(offset - previousEnd) || !isLength(length) || end > reader.size) throw invalidData();
    previousEnd = end;
    if (end <= position || length === 0) continue;
    if (offset > position) yield offset - position;
    position = Math.max(position, offset);
    yield* rangeOf(reader, { offset: position, length: end - position });
    position = end;
  }
  yield reader.size - position;
}

/**
 * Yields parts that start at multiples of `partSize`, so that the CRC does not depend on how the data arrived. `buffers`
 * are used in turn, so the data of a part stays valid while `maxPartsInFlight` further parts are read.
 */
async function* partsOf(
  content: AsyncIterable<Buffer | number>,
  start: number,
  [first, ...buffers]: Buffers,
): AsyncGenerator<Block> {
  let buffer = first;
  let offset = start;
  let filled = 0;
  for await (const item of content) {
    const total = typeof item === 'number' ? item : item.length;
    for (let left = total; left > 0;) {
      if (typeof item === 'number' && filled === 0 && left >= partSize) {
        const length = Math.min(left - (left % partSize), maxNbdRangeBytes);
        yield { offset, length };
        offset += length;
        left -= length;
        continue;
      }
      const length = Math.min(left, partSize - filled);
      if (typeof item === 'number') buffer.fill(0, filled, filled + length);
      else item.copy(buffer, filled, total - left, total - left + length);
      filled += length;
      left -= length;
      if (filled < partSize) continue;
      yield { offset, length: partSize, data: buffer };
      offset += partSize;
      filled = 0;
      buffers.push(buffer);
      buffer = buffers.shift() ?? buffer;
    }
  }
  if (filled > 0) yield { offset, length: filled, data: buffer.subarray(0, filled) };
}

const splitHoles = (part: Block): Block[] => (part.data ? splitAtZeros(part.offset, part.data) : [part]);

/** The key is no secret, because the checksum only has to detect accidental damage. */
const gmacKey = Buffer.from('ryokan disk copy');

/** Reduces the data with GMAC first, which OpenSSL computes twice as fast as Node.js computes a CRC. */
function addToCrc(crc: number, { offset, data }: Block): number {
  if (!data) return crc;
  const gmac = createCipheriv('aes-128-gcm', gmacKey, Buffer.alloc(12)).setAAD(data);
  gmac.final();
  return crc32(gmac.getAuthTag(), crc32(String(offset), crc));
}

export interface StreamOptions {
  readonly signal: AbortSignal;
  onProgress(offset: number): void;
}

export interface CopyOptions extends StreamOptions {
  readonly from: Checkpoint;
  /** True if the unwritten parts of the image read as zeros. */
  readonly isZeroed: boolean;
  /** Called once the data before the checkpoint is durable: periodically, at the end, and after a read error. */
  save(checkpoint: Checkpoint): Promise<void>;
}

type Buffers = readonly [Buffer, ...Buffer[]];

/** Pooled buffers are aligned for direct I/O. */
const withBuffers = (count: number, work: (buffers: Buffers) => Promise<void>): Promise<void> =>
  withPooledBuffer((memory) => {
    const buffer = memory.subarray(0, partSize);
    return count === 1 ? work([buffer]) : withBuffers(count - 1, (others) => work([buffer, ...others]));
  });

export const copyContent = (reader: DiskReader, image: NewImage, options: CopyOptions): Promise<void> =>
  withBuffers(maxPartsInFlight + 1, (buffers) => copyParts(reader, image, buffers, options));

async function copyParts(
  reader: DiskReader,
  image: NewImage,
  buffers: Buffers,
  options: CopyOptions,
): Promise<void> {
  const { from, isZeroed, signal } = options;
  const writes = new WriteQueue(maxPartsInFlight);
  let reached = from;
  let saving = Promise.resolve();
  let dueMs = performance.now() + checkpointIntervalMs;
  // A failed write stays in `writes` and a failed flush in `saving`, so no later checkpoint can cover lost data.
  const checkpoint = async (point: Checkpoint) => {
    dueMs = Infinity;
    for (const result of await Promise.allSettled([saving, writes.drain()]))
      if (result.status === 'rejected') throw result.reason;
    await image.flush();
    await options.save(point);
    dueMs = performance.now() + checkpointIntervalMs;
  };
  try {
    for await (const part of partsOf(contentOf(reader, from.offset), from.offset, buffers)) {
      signal.throwIfAborted();
      const ranges = splitHoles(part);
      writes.add(Promise.all(ranges.map((range) => writeBlock(image, range, isZeroed))));
      reached = { offset: part.offset + part.length, crc: ranges.reduce(addToCrc, reached.crc) };
      options.onProgress(reached.offset);
      if (performance.now() >= dueMs) {
        saving = checkpoint(reached);
        saving.catch(() => {});
      }
      await writes.waitForSlot();
    }
  } catch (error) {
    await checkpoint(reached).catch(() => {});
    throw error;
  }
  await checkpoint(reached);
}

/** Reads the first `size` bytes of a copy, except for its holes. */
export async function digestContent(
  image: Pick<NbdClient, 'read' | 'extents'>,
  size: number,
  { signal, onProgress }: StreamOptions,
): Promise<{ crc: number; digests: ChunkDigests }> {
  const digests = new ChunkDigests(size);
  let crc = 0;
  const chunks = chunksIn(image, size, partSize);
  await readBlocks(image, chunks, { depth: maxPartsInFlight, signal }, async (part, waitForTurn) => {
    if (part.data) digests.set(part.offset / partSize, await digestChunk(part.data));
    await waitForTurn();
    crc = splitHoles(part).reduce(addToCrc, crc);
    onProgress(part.offset);
  });
  return { crc, digests };
}
