/**
 * Defines the increment format, which encodes the changes to a guest's disks both on the wire and in a file.
 * An increment is a sequence of records, terminated by an end record. Each record has a big-endian header of
 * kind (1 byte), disk (2), offset (8) and length (4), followed by its data. The data of a snapshot mark is
 * JSON.
 */

import type { NbdClient } from '../storage/nbd/client.ts';
import { streamTruncatedError } from '../storage/streams/format.ts';
import type { ByteReader } from '../util/byte-reader.ts';
import type { ReplicaSnapshot } from './target/snapshots.ts';

const kinds = { data: 1, zeros: 2, end: 3, mark: 4 } as const;
const headerBytes = 15;
/** Maximum data size of one record. */
export const maxRecordBytes = 1024 ** 2;

export interface IncrementRecord {
  /** Index of the disk in the offer. */
  readonly disk: number;
  readonly offset: number;
  readonly length: number;
  /** Absent if the range is all zeros. */
  readonly data?: Buffer;
}

/**
 * Marks the position in the stream at which the disks match a snapshot. The target takes the snapshot at that
 * position. The records that follow belong to later states.
 */
export interface SnapshotMark {
  readonly snapshot: ReplicaSnapshot;
  /** Sizes of all disks from this point on, in bytes, by disk index. */
  readonly sizes: readonly number[];
}

export type IncrementPart = IncrementRecord | SnapshotMark;

export const isMark = (part: IncrementPart): part is SnapshotMark => 'snapshot' in part;

export function bytesOf(part: IncrementPart): Buffer[] {
  if (!isMark(part)) return [recordHead(part), ...(part.data ? [part.data] : [])];
  const data = Buffer.from(JSON.stringify(part));
  return [head(kinds.mark, 0, 0, data.length), data];
}

export function recordHead({ disk, offset, length, data }: IncrementRecord): Buffer {
  return head(data ? kinds.data : kinds.zeros, disk, offset, length);
}

export const endRecord = (): Buffer => head(kinds.end, 0, 0, 0);

function head(kind: number, disk: number, offset: number, length: number): Buffer {
  const bytes = Buffer.alloc(headerBytes);
  bytes.writeUInt8(kind, 0);
  bytes.writeUInt16BE(disk, 1);
  bytes.writeBigUInt64BE(BigInt(offset), 3);
  bytes.writeUInt32BE(length, 11);
  return bytes;
}

/**
 * Yields all parts up to the end record. Rejects if the end record is missing, which means that the increment
 * is incomplete.
 */
export async function* readRecords(
  input: ByteReader,
  truncated: () => Error = streamTruncatedError,
): AsyncGenerator<IncrementPart> {
  for (;;) {
    const bytes = await input.readExactly(headerBytes, truncated);
    const kind = bytes.readUInt8(0);
    if (kind === kinds.end) return;
    const length = bytes.readUInt32BE(11);
    const place = { disk: bytes.readUInt16BE(1), offset: Number(bytes.readBigUInt64BE(3)), length };
    if (kind === kinds.zeros) {
      yield place;
      continue;
    }
    if ((kind !== kinds.data && kind !== kinds.mark) || length > maxRecordBytes)
      throw new Error('the increment is damaged');
    const data = await input.readExactly(length, truncated);
    yield kind === kinds.mark ? (JSON.parse(data.toString('utf8')) as SnapshotMark) : { ...place, data };
  }
}

/** Like `readRecords`, for a log without an end record. Skips an incomplete last record, which was never confirmed. */
export async function* readLoggedRecords(input: ByteReader): AsyncGenerator<IncrementPart> {
  const end = new Error('the log has ended');
  try {
    yield* readRecords(input, () => end);
  } catch (error) {
    if (error !== end) throw error;
  }
}

/** Writes a record to its disk. Idempotent. */
export async function applyRecord(
  disk: Pick<NbdClient, 'write' | 'writeZeroes'>,
  { offset, length, data }: IncrementRecord,
): Promise<void> {
  if (data) await disk.write(offset, data);
  else await disk.writeZeroes(offset, length);
}
