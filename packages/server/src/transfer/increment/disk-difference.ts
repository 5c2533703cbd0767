/**
 * Computes the disk ranges to replicate: those that may have changed, and those that differ between two
 * states of a disk.
 */

import { releaseBlockBuffer, shareBlockBuffer } from '../../storage/copy/blocks/buffers.ts';
import { extentsIn, type Range } from '../../storage/copy/blocks/ranges.ts';
import type { NbdClient } from '../../storage/images/nbd/client.ts';
import type { ReadDisk } from './compared-disk.ts';
import { type IncrementRecord, maxRecordBytes } from './format.ts';

/** Yields the changed ranges, or the whole disk if the changes are unknown. */
export async function* rangesIn(
  changes: Pick<NbdClient, 'extents'> | undefined,
  size: number,
): AsyncGenerator<Range> {
  if (!changes) return yield { offset: 0, length: size };
  for await (const { zero, ...range } of extentsIn(changes, { offset: 0, length: size }))
    if (!zero) yield range;
}

/** Splits a range into pieces that each fit in one record. */
export async function* piecesIn(
  disk: Pick<NbdClient, 'extents'>,
  range: Range,
  recordBytes = maxRecordBytes,
): AsyncGenerator<Range & { readonly zero: boolean }> {
  for await (const { offset, length, zero } of extentsIn(disk, range)) {
    const step = zero ? length : recordBytes;
    for (let done = 0; done < length; done += step)
      yield { offset: offset + done, length: Math.min(step, length - done), zero };
  }
}

/** Granularity of the comparison, and the smallest range that is sent (bytes). */
const blockSize = 64 * 1024;

const zeros = Buffer.alloc(blockSize);

/**
 * Splits a record at its all-zero blocks, so that these stay holes on the target. Thick storage reports them as data.
 * The records take over the buffer of `record`.
 */
export function withoutZeroBlocks(record: IncrementRecord): IncrementRecord[] {
  const { disk, offset, length, data } = record;
  if (!data) return [record];
  const blockEnd = (at: number) => Math.min(length, at + blockSize - ((offset + at) % blockSize));
  const isZero = (at: number) => zeros.compare(data, at, blockEnd(at), 0, blockEnd(at) - at) === 0;
  const records: IncrementRecord[] = [];
  for (let begin = 0; begin < length; ) {
    const zero = isZero(begin);
    let end = blockEnd(begin);
    while (end < length && isZero(end) === zero) end = blockEnd(end);
    const range = { disk, offset: offset + begin, length: end - begin };
    records.push(zero ? range : { ...range, data: shareBlockBuffer(data, data.subarray(begin, end)) });
    begin = end;
  }
  releaseBlockBuffer(data);
  return records;
}

/**
 * Yields the records that turn `before` into `after`. If `changes` is given, only its ranges are compared.
 */
export async function* differences(
  number: number,
  before: ReadDisk,
  after: ReadDisk,
  changes: Pick<NbdClient, 'extents'> | undefined,
): AsyncGenerator<IncrementRecord> {
  for await (const range of rangesIn(changes, after.size))
    for await (const { zero, ...piece } of piecesIn(after, range)) {
      if (!zero) yield* differingBlocks(number, piece, before, after);
      else
        for await (const { zero: isSame, ...old } of piecesIn(before, piece))
          if (!isSame) yield { disk: number, ...old };
    }
}

async function* differingBlocks(
  disk: number,
  { offset, length }: Range,
  before: ReadDisk,
  after: ReadDisk,
): AsyncGenerator<IncrementRecord> {
  const [old, current] = [Buffer.allocUnsafe(length), Buffer.allocUnsafe(length)];
  await Promise.all([before.read(offset, old), after.read(offset, current)]);
  if (old.equals(current)) return;
  const isSame = (at: number) =>
    old.subarray(at, at + blockSize).equals(current.subarray(at, at + blockSize));
  for (let begin = 0; begin < length; begin += blockSize) {
    if (isSame(begin)) continue;
    let end = begin + blockSize;
    while (end < length && !isSame(end)) end += blockSize;
    const data = current.subarray(begin, end);
    yield { disk, offset: offset + begin, length: data.length, data };
    begin = end - blockSize;
  }
}
