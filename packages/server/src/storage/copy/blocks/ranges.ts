/** Lists which parts of a disk hold data, in order. */
import { maxNbdRangeBytes, type NbdClient } from '../../images/nbd/client.ts';

export interface Range {
  readonly offset: number;
  readonly length: number;
}

/** A disk of 16 TiB needs 16,384 queries. One at a time, each would wait twice for the scheduler of a busy node. */
const maxQueriesAhead = 128;

/** Yields extents that cover `range` exactly. None is longer than one NBD request. */
export async function* extentsIn(
  disk: Pick<NbdClient, 'extents'>,
  range: Range,
): AsyncGenerator<Range & { readonly zero: boolean }> {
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
