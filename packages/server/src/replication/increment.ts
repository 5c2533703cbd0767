/**
 * What has changed on the disks of a guest, as a stream and as a file: records of a head and data, the last one an end. Numbers
 * are big-endian: kind (1 byte), disk (2), offset (8), length (4). The data of a mark is JSON.
 */

import type { NbdClient } from '../storage/nbd/client.ts';
import { endedEarly } from '../storage/streams/format.ts';
import type { ByteReader } from '../util/byte-reader.ts';
import type { ReplicaSnapshot } from './target/snapshots.ts';

const kinds = { data: 1, zeros: 2, end: 3, mark: 4 } as const;
const headSize = 15;
/** Most data of one record (bytes). */
export const longestRecord = 1024 ** 2;

export interface IncrementRecord {
  /** Number of the disk in the offer. */
  readonly disk: number;
  readonly offset: number;
  readonly length: number;
  /** Absent: zeros. */
  readonly data?: Buffer;
}

/** The disks of this snapshot show it now, so that it can be taken. What follows leads to later states. */
export interface SnapshotMark {
  readonly snapshot: ReplicaSnapshot;
  /** Of all disks from then on, by their numbers (bytes). */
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
  const bytes = Buffer.alloc(headSize);
  bytes.writeUInt8(kind, 0);
  bytes.writeUInt16BE(disk, 1);
  bytes.writeBigUInt64BE(BigInt(offset), 3);
  bytes.writeUInt32BE(length, 11);
  return bytes;
}

/** All records up to the end. Rejects when that is missing: then the increment is not whole. */
export async function* readRecords(input: ByteReader): AsyncGenerator<IncrementPart> {
  for (;;) {
    const bytes = await input.read(headSize);
    if (bytes.length < headSize) throw endedEarly();
    const kind = bytes.readUInt8(0);
    if (kind === kinds.end) return;
    const length = bytes.readUInt32BE(11);
    const place = { disk: bytes.readUInt16BE(1), offset: Number(bytes.readBigUInt64BE(3)), length };
    if (kind === kinds.zeros) {
      yield place;
      continue;
    }
    if ((kind !== kinds.data && kind !== kinds.mark) || length > longestRecord)
      throw new Error('the increment is damaged');
    const data = await input.read(length);
    if (data.length < length) throw endedEarly();
    yield kind === kinds.mark ? (JSON.parse(data.toString('utf8')) as SnapshotMark) : { ...place, data };
  }
}

/** Writes a record to its disk; writing it again changes nothing. */
export async function applyRecord(
  disk: Pick<NbdClient, 'write' | 'writeZeroes'>,
  { offset, length, data }: IncrementRecord,
): Promise<void> {
  if (data) await disk.write(offset, data);
  else await disk.writeZeroes(offset, length);
}
