/**
 * Compares two copies of a disk on different nodes by hashing fixed-size parts, so that only the differing
 * parts are sent.
 */

import { sha256OnThread } from '../../host/native/sha256.ts';
import { extentsIn } from '../../storage/copy/blocks/ranges.ts';
import { streamTruncatedError } from '../../storage/copy/streams/format.ts';
import { maxNbdRangeBytes, type NbdClient } from '../../storage/images/nbd/client.ts';
import type { ByteReader } from '../../util/byte-reader.ts';
import { maxRecordBytes } from './format.ts';

const digestSize = 32;
/** Number of parts that are read and hashed concurrently. */
const readAheadParts = 4;
const maxZeroParts = maxNbdRangeBytes / maxRecordBytes;

/** One part, or several consecutive parts that are all zeros. */
export interface DiskPart {
  readonly offset: number;
  readonly length: number;
  /** The digest of each of the `count` parts. */
  readonly digest: Buffer;
  readonly count: number;
  /** Absent if the part is all zeros. */
  readonly data?: Buffer;
}

export type ReadDisk = Pick<NbdClient, 'size' | 'extents' | 'read'>;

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

/** Yields every part of the disk in order, with its digest. */
export async function* digestedParts(disk: ReadDisk, signal: AbortSignal): AsyncGenerator<DiskPart> {
  const parts: Promise<DiskPart>[] = [];
  const hasData = await partsWithData(disk);
  const wholeParts = Math.floor(disk.size / maxRecordBytes);
  for (let index = 0, count = 1; index < hasData.length; index += count) {
    signal.throwIfAborted();
    const isData = hasData[index] === 1;
    const maxCount = isData ? 1 : Math.min(maxZeroParts, wholeParts - index);
    count = 1;
    while (count < maxCount && hasData[index + count] === 0) count++;
    const offset = index * maxRecordBytes;
    const length = Math.min(count * maxRecordBytes, disk.size - offset);
    const part = isData ? readPart(disk, offset, length) : zeroParts(offset, length, count);
    // Avoid an unhandled rejection. The error surfaces when the part is awaited.
    part.catch(() => {});
    parts.push(part);
    if (parts.length >= readAheadParts) yield (await parts.shift()) as DiskPart;
  }
  for (const part of parts) yield await part;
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

async function zeroParts(offset: number, length: number, count: number): Promise<DiskPart> {
  return { offset, length, count, digest: await digestOfZeros(length / count) };
}

async function readPart(disk: Pick<NbdClient, 'read'>, offset: number, length: number): Promise<DiskPart> {
  const data = Buffer.allocUnsafe(length);
  await disk.read(offset, data);
  return { offset, length, count: 1, digest: await sha256OnThread(data), data };
}

const zeros = new Map<number, Promise<Buffer>>();

function digestOfZeros(length: number): Promise<Buffer> {
  const known = zeros.get(length) ?? sha256OnThread(Buffer.alloc(length));
  zeros.set(length, known);
  return known;
}

/** Returns one flag per part, which is 1 unless the part is known to be all zeros. */
async function partsWithData(disk: ReadDisk): Promise<Uint8Array> {
  const parts = new Uint8Array(Math.ceil(disk.size / maxRecordBytes));
  for await (const { offset, length, zero } of extentsIn(disk, { offset: 0, length: disk.size }))
    if (!zero)
      parts.fill(1, Math.floor(offset / maxRecordBytes), Math.ceil((offset + length) / maxRecordBytes));
  return parts;
}
