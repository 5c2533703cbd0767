/** Lists which parts of a disk hold data, without reading them. */
import { maxNbdRangeBytes, type NbdClient } from '../../images/nbd/client.ts';

export interface Range {
  readonly offset: number;
  readonly length: number;
}

/** A range that either reads as zeros or may contain data. */
export interface Piece extends Range {
  readonly zero: boolean;
}

export interface Block extends Range {
  /** Absent for zeros. */
  readonly data?: Buffer;
}

/** For a dirty bitmap, `zero` means that a range is unchanged. */
export type DiskMap = Pick<NbdClient, 'extents'>;

/** A disk of 16 TiB needs 16,384 queries. One at a time, each would wait twice for the scheduler of a busy node. */
const maxQueriesAhead = 128;

/** Yields extents that cover `range` exactly. None is longer than one NBD request. */
export async function* extentsIn(disk: DiskMap, range: Range): AsyncGenerator<Piece> {
  const last = range.offset + range.length;
  const queries: ReturnType<NbdClient['extents']>[] = [];
  let [offset, queried, depth] = [range.offset, range.offset, 1];
  while (offset < last) {
    for (; queries.length < depth && queried < last; queried += maxNbdRangeBytes) {
      const query = disk.extents(queried, Math.min(maxNbdRangeBytes, last - queried));
      // The error is thrown when this query is awaited in order.
      query.catch(() => {});
      queries.push(query);
    }
    const end = Math.min(last, offset + maxNbdRangeBytes);
    // A response can cover less than its query, or more.
    for (let query = queries.shift(); offset < end; query = undefined) {
      const extents = await (query ?? disk.extents(offset, end - offset));
      // The responses for a fragmented disk are large, and copying its data takes much longer than a query.
      depth = extents.length === 1 ? Math.min(maxQueriesAhead, depth + 1) : 1;
      for (const extent of extents) {
        const length = Math.min(extent.length, end - offset);
        if (length > 0) yield { offset, length, zero: extent.zero };
        offset += length;
      }
    }
  }
}

/** Yields the changed ranges, or the whole disk if the changes are unknown. */
export async function* changedRanges(changes: DiskMap | undefined, size: number): AsyncGenerator<Range> {
  if (!changes) return yield { offset: 0, length: size };
  for await (const { zero, ...range } of extentsIn(changes, { offset: 0, length: size }))
    if (!zero) yield range;
}

/** Like `extentsIn`, but splits the data into pieces of at most `maxDataBytes`. */
export async function* piecesIn(disk: DiskMap, range: Range, maxDataBytes: number): AsyncGenerator<Piece> {
  for await (const { offset, length, zero } of extentsIn(disk, range)) {
    const step = zero ? length : maxDataBytes;
    for (let done = 0; done < length; done += step)
      yield { offset: offset + done, length: Math.min(step, length - done), zero };
  }
}

/**
 * Covers the first `size` bytes with pieces that start at multiples of `chunkBytes`, a power of two. Each chunk that has
 * any data is a piece, and so is a short last chunk. The empty chunks are merged, up to the length of one NBD request.
 */
export async function* chunksIn(disk: DiskMap, size: number, chunkBytes: number): AsyncGenerator<Piece> {
  let next = 0;
  function* holesUpTo(end: number): Generator<Piece> {
    while (next < end) {
      const hole = { offset: next, length: Math.min(maxNbdRangeBytes, end - next), zero: true };
      next += hole.length;
      yield hole;
    }
  }
  for await (const { offset, length, zero } of extentsIn(disk, { offset: 0, length: size })) {
    const end = offset + length;
    if (!zero) {
      yield* holesUpTo(offset - (offset % chunkBytes));
      for (; next < end; next += chunkBytes)
        yield { offset: next, length: Math.min(chunkBytes, size - next), zero };
    } else if (end - next >= maxNbdRangeBytes) yield* holesUpTo(next + maxNbdRangeBytes);
  }
  yield* holesUpTo(size - (size % chunkBytes));
  yield* holesUpTo(size);
}
