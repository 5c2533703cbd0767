/** Reads the blocks of a disk that an increment must carry. Each function passes them to `send` in the order of the disk. */
import { withPooledBuffer } from '../../host/native/buffer-pool.ts';
import { shareBlockBuffer } from '../../storage/copy/blocks/buffers.ts';
import { differingBlocks, splitAtZeros } from '../../storage/copy/blocks/compare.ts';
import {
  type Block,
  changedRanges,
  type DiskMap,
  extentsIn,
  piecesIn,
} from '../../storage/copy/blocks/ranges.ts';
import { type ReadDisk, readBlocks } from '../../storage/copy/blocks/reader.ts';
import type { ByteReader } from '../../util/byte-reader.ts';
import { type DiskPart, digestParts, readDigests } from './compared-disk.ts';
import { maxRecordBytes } from './format.ts';

/** Maximum number of concurrent reads. */
const depth = 4;

export interface BlockSource {
  readonly disk: ReadDisk;
  /** Without it, any range may have changed. */
  readonly changes: DiskMap | undefined;
  readonly signal: AbortSignal;
  /** Must release the data with `releaseBlockBuffer`. */
  send(block: Block): Promise<void>;
}

/** Makes a block that is a part of `whole` outlive the visit of the reader. */
const shared = (block: Block, whole: Buffer | undefined): Block =>
  whole && block.data ? { ...block, data: shareBlockBuffer(whole, block.data) } : block;

/** Sends the changed ranges. Zeros that a thick storage reports as data stay holes on the target. */
export function sendChanges(
  { disk, changes, signal, send }: BlockSource,
  recordBytes: number,
): Promise<void> {
  async function* pieces() {
    for await (const range of changedRanges(changes, disk.size)) yield* piecesIn(disk, range, recordBytes);
  }
  return readBlocks(disk, pieces(), { depth, signal }, async (block, waitForTurn) => {
    const { offset, data } = block;
    await waitForTurn();
    for (const run of data ? splitAtZeros(offset, data) : [block]) await send(shared(run, data));
  });
}

/** Sends the blocks that turn `before` into the disk. Only the changed ranges are compared. */
export function sendDifferences(
  { disk, changes, signal, send }: BlockSource,
  before: ReadDisk,
): Promise<void> {
  async function* pieces() {
    for await (const range of changedRanges(changes, disk.size))
      for await (const piece of piecesIn(disk, range, maxRecordBytes)) {
        if (!piece.zero) yield piece;
        else for await (const old of extentsIn(before, piece)) if (!old.zero) yield { ...old, zero: true };
      }
  }
  const compare = (offset: number, data: Buffer) =>
    withPooledBuffer(async (memory) => {
      const old = memory.subarray(0, data.length);
      await before.read(offset, old);
      return differingBlocks(offset, old, data);
    });
  return readBlocks(disk, pieces(), { depth, signal }, async (block, waitForTurn) => {
    const runs = block.data ? await compare(block.offset, block.data) : [block];
    await waitForTurn();
    for (const run of runs) await send(shared(run, block.data));
  });
}

/** Sends the parts whose digests differ from those of the target, which arrive on `input`. */
export function sendMismatches({ disk, signal, send }: BlockSource, input: ByteReader): Promise<void> {
  let other: Pick<DiskPart, 'digest' | 'count'> = { digest: Buffer.alloc(0), count: 0 };
  return digestParts(disk, signal, async ({ digest, count, ...block }) => {
    const partBytes = block.length / count;
    for (let done = 0; done < count;) {
      if (other.count === 0) other = await readDigests(input);
      const common = Math.min(count - done, other.count);
      const range = { offset: block.offset + done * partBytes, length: common * partBytes };
      if (!other.digest.equals(digest)) await send(shared({ ...block, ...range }, block.data));
      other = { ...other, count: other.count - common };
      done += common;
    }
  });
}
