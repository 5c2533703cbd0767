/**
 * Compares two copies of a disk on different nodes by hashing fixed-size parts, so that only the differing
 * parts are sent.
 */

import { sha256OnThread } from '../../host/native/sha256.ts';
import { type Block, chunksIn } from '../../storage/copy/blocks/ranges.ts';
import { type ReadDisk, readBlocks } from '../../storage/copy/blocks/reader.ts';
import { streamTruncatedError } from '../../storage/copy/streams/format.ts';
import type { ByteReader } from '../../util/byte-reader.ts';
import { maxRecordBytes } from './format.ts';

const digestSize = 32;
/** Number of parts that are read and hashed concurrently. */
const readAheadParts = 4;

/** One part, or several consecutive parts that are all zeros. */
export interface DiskPart extends Block {
  /** The digest of each of the `count` parts. */
  readonly digest: Buffer;
  readonly count: number;
}

/** Returns a view of the disk that is truncated or zero-padded to `size` bytes. */
export function withSize(disk: ReadDisk, size: number): ReadDisk {
  if (disk.size === size) return disk;
  return {
    size,
    extents: async (offset, length) =>
      offset < disk.size
        ? disk.extents(offset, Math.min(length, disk.size - offset))
        : [{ length, zero: true }],
    async read(offset, target) {
      const present = Math.max(0, Math.min(target.length, disk.size - offset));
      if (present > 0) await disk.read(offset, target.subarray(0, present));
      target.fill(0, present);
    },
  };
}

/** Passes every part of the disk to `consume`, in order and with its digest. The data is reused afterward. */
export function digestParts(
  disk: ReadDisk,
  signal: AbortSignal,
  consume: (part: DiskPart) => Promise<void>,
): Promise<void> {
  const parts = chunksIn(disk, disk.size, maxRecordBytes);
  return readBlocks(disk, parts, { depth: readAheadParts, signal }, async (block, waitForTurn) => {
    const count = Math.ceil(block.length / maxRecordBytes);
    const digest = await (block.data ? sha256OnThread(block.data) : digestOfZeros(block.length / count));
    await waitForTurn();
    await consume({ ...block, count, digest });
  });
}

/** Encodes the digest with its count, so that a long range of zeros needs only one. */
export function encodeDigests({ digest, count }: DiskPart): Buffer {
  const bytes = Buffer.concat([digest], digestSize + 4);
  bytes.writeUInt32BE(count, digestSize);
  return bytes;
}

/** Reads the next digest that `encodeDigests` has written. */
export async function readDigests(input: ByteReader): Promise<Pick<DiskPart, 'digest' | 'count'>> {
  const bytes = await input.readExactly(digestSize + 4, streamTruncatedError);
  return {
    digest: Buffer.from(bytes.subarray(0, digestSize)),
    count: bytes.readUInt32BE(digestSize),
  };
}

const zeros = new Map<number, Promise<Buffer>>();

function digestOfZeros(length: number): Promise<Buffer> {
  const known = zeros.get(length) ?? sha256OnThread(Buffer.alloc(length));
  zeros.set(length, known);
  return known;
}
