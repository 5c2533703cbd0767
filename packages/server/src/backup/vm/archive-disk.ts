/** Reads a disk over NBD into an archive, without reading unallocated ranges. */
import { maxNbdRangeBytes, type NbdClient } from '../../storage/nbd/client.ts';
import type { ReadLimits } from '../../util/rate-limit.ts';
import { clusterSize } from './vma/layout.ts';
import type { VmaWriter } from './vma/writer.ts';

/** Size of each read request in bytes. */
export const readSize = 1024 ** 2;

/** A range of a disk that starts at a cluster boundary. */
export interface Range {
  readonly offset: number;
  readonly length: number;
  readonly zero: boolean;
}

export interface ArchiveDiskOptions extends ReadLimits {
  readonly signal: AbortSignal;
  /** Called with the number of bytes just processed. */
  readonly onBytes: (bytes: number) => void;
}

/**
 * Archives a disk and returns the number of bytes that were zero. `device` is the zero-based device index in
 * the archive.
 */
export async function archiveDisk(
  disk: Pick<NbdClient, 'size' | 'extents' | 'read'>,
  writer: VmaWriter,
  device: number,
  { limit, workers, signal, onBytes }: ArchiveDiskOptions,
): Promise<number> {
  const free: Buffer[] = Array.from({ length: workers }, () => Buffer.allocUnsafe(readSize));
  const reading: { offset: number; buffer: Buffer; part: Buffer; done: Promise<void> }[] = [];
  const take = async () => {
    const first = reading.shift();
    if (!first) return;
    await first.done;
    await writer.data(device, first.offset / clusterSize, first.part);
    free.push(first.buffer);
    onBytes(first.part.length);
  };
  let zeros = 0;
  for await (const { offset, length, zero } of rangesOf(disk)) {
    signal.throwIfAborted();
    if (zero) {
      while (reading.length > 0) await take();
      await writer.zeros(device, offset / clusterSize, Math.ceil(length / clusterSize));
      zeros += length;
      onBytes(length);
      continue;
    }
    for (let done = 0; done < length; done += readSize) {
      signal.throwIfAborted();
      while (free.length === 0) await take();
      const buffer = free.pop() as Buffer;
      const part = buffer.subarray(0, Math.min(readSize, length - done));
      await limit.throttle(part.length, signal);
      const read = disk.read(offset + done, part);
      // The error is handled when this read is awaited in order.
      read.catch(() => {});
      reading.push({ offset: offset + done, buffer, part, done: read });
    }
  }
  while (reading.length > 0) await take();
  return zeros;
}

/**
 * Yields cluster-aligned ranges that cover the whole disk in order. A cluster that contains any data counts
 * as data.
 */
export async function* rangesOf(disk: Pick<NbdClient, 'size' | 'extents'>): AsyncGenerator<Range> {
  // Start of a run of zeros that has not been yielded yet, because it may continue in the next extent.
  let zerosFrom: number | undefined;
  let yieldedUpTo = 0;
  const upTo = function* (end: number, zero: boolean): Generator<Range> {
    if (end > yieldedUpTo) yield { offset: yieldedUpTo, length: end - yieldedUpTo, zero };
    yieldedUpTo = Math.max(yieldedUpTo, end);
  };
  const endZeros = function* (end: number): Generator<Range> {
    if (zerosFrom === undefined) return;
    const begin = Math.ceil(zerosFrom / clusterSize) * clusterSize;
    const last = end === disk.size ? end : Math.floor(end / clusterSize) * clusterSize;
    zerosFrom = undefined;
    if (last <= begin) return;
    yield* upTo(begin, false);
    yield* upTo(last, true);
  };
  for (let offset = 0; offset < disk.size; ) {
    for (const { length, zero } of await disk.extents(
      offset,
      Math.min(maxNbdRangeBytes, disk.size - offset),
    )) {
      if (zero) zerosFrom ??= offset;
      else {
        yield* endZeros(offset);
        // Hold back a partial last cluster, because a run of zeros may start inside it.
        yield* upTo(Math.floor((offset + length) / clusterSize) * clusterSize, false);
      }
      offset = Math.min(disk.size, offset + length);
    }
  }
  yield* endZeros(disk.size);
  yield* upTo(disk.size, false);
}
