/** Reads the pieces of a disk with read-ahead, into reused buffers. */
import pLimit from 'p-limit';
import { mapConcurrent } from '../../../util/map-concurrent.ts';
import type { NbdClient } from '../../images/nbd/client.ts';
import { releaseBlockBuffer, takeBlockBuffer } from './buffers.ts';
import type { Block, Piece } from './ranges.ts';

export type ReadDisk = Pick<NbdClient, 'size' | 'extents' | 'read'>;

export interface ReadOptions {
  /** Number of pieces that are being read or visited at a time. */
  readonly depth: number;
  /** Number of pieces that are being read at a time. Defaults to `depth`. */
  readonly maxReads?: number;
  readonly signal: AbortSignal;
}

/**
 * Visits are concurrent. For work that needs the order of the pieces, first await `waitForTurn`, which resolves once all
 * earlier visits have finished, and rejects if one of them has failed. The data is reused after the visit, unless it has
 * been passed to `shareBlockBuffer`.
 */
export type BlockVisitor = (block: Block, waitForTurn: () => Promise<void>) => Promise<void>;

/**
 * Calls `visit` once for each piece. A piece of zeros is not read, and any other has at most 4 MiB. A piece is taken from
 * `pieces` only when its read can begin. No read or visit is in progress when this settles.
 */
export async function readBlocks(
  disk: Pick<NbdClient, 'read'>,
  pieces: Iterable<Piece> | AsyncIterable<Piece>,
  { depth, maxReads = depth, signal }: ReadOptions,
  visit: BlockVisitor,
): Promise<void> {
  const iterator =
    Symbol.asyncIterator in pieces ? pieces[Symbol.asyncIterator]() : pieces[Symbol.iterator]();
  const reads = pLimit(maxReads);
  let isOver = false;
  /** Resolves once all the pieces that have been taken so far are done. */
  let allTaken = Promise.resolve();

  const readNext = async (): Promise<Block | undefined> => {
    if (isOver) return undefined;
    signal.throwIfAborted();
    const next = await iterator.next();
    if (next.done) return undefined;
    const { offset, length, zero } = next.value;
    if (zero) return { offset, length };
    const data = await takeBlockBuffer(length);
    await disk.read(offset, data);
    return { offset, length, data };
  };

  const visitNext = (): Promise<void> => {
    let earlier = allTaken;
    const takeTurn = () => {
      earlier = allTaken;
      allTaken = earlier.then(() => done);
      // The worker whose piece has failed throws the error.
      allTaken.catch(() => {});
      return readNext();
    };
    const done: Promise<void> = reads(takeTurn).then(async (block) => {
      isOver ||= !block;
      if (block) await visit(block, () => earlier.then(() => signal.throwIfAborted()));
      // After a failure, the buffer is not reused, because an operation may still be writing to it.
      releaseBlockBuffer(block?.data);
    });
    return done;
  };

  await mapConcurrent(depth, depth, async () => {
    try {
      while (!isOver) await visitNext();
    } finally {
      isOver = true;
    }
  });
}
