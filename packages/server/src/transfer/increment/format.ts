/**
 * Defines the increment format, which encodes the changes to a guest's disks on the wire and while they are staged.
 * An increment is a sequence of records, terminated by an end record. Each record has a big-endian header of
 * kind (1 byte), disk (2), offset (8) and length (4), followed by its data. The data of a snapshot mark is
 * JSON.
 */

import { takeBlockBuffer } from '../../storage/copy/blocks/buffers.ts';
import type { Block } from '../../storage/copy/blocks/ranges.ts';
import { streamTruncatedError } from '../../storage/copy/streams/format.ts';
import type { ByteReader } from '../../util/byte-reader.ts';

const kinds = { data: 1, zeros: 2, end: 3, mark: 4 } as const;
const headerBytes = 15;

/** Maximum data size of a record that every release accepts. */
export const maxRecordBytes = 1024 ** 2;
/** Maximum data size of a record for a node with data connections. Fewer records mean less work for the main thread. */
export const maxLargeRecordBytes = 4 * 1024 ** 2;

/**
 * How a disk is transferred:
 * - `changes`: only the changes since a point in time that both nodes know.
 * - `compare`: only the parts whose digests differ.
 * - `all`: the whole disk.
 * - `kept`: nothing, because the volume never changes.
 */
export type SendMode = 'changes' | 'compare' | 'all' | 'kept';

export interface IncrementRecord extends Block {
  /** Index of the disk in the offer. */
  readonly disk: number;
}

export interface SnapshotDisk {
  readonly volid: string;
  /** Size in bytes at the time of the snapshot, or 0 if the config does not record it. */
  readonly size: number;
}

export interface ReplicaSnapshot {
  readonly name: string;
  /** Creation time in seconds since the epoch. It distinguishes snapshots that reuse a name. */
  readonly time: number;
  readonly disks: readonly SnapshotDisk[];
  /** Volume that holds the VM's saved memory. */
  readonly memory?: string;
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
  for await (const { part, hasData } of readHeads(input, truncated)) {
    const data = hasData ? await takeBlockBuffer(part.length) : undefined;
    if (data) await input.fillExactly(data, truncated);
    yield data ? { ...part, data } : part;
  }
}

/** The receiving end of transfer/data-connections.ts. */
interface DataSource {
  readonly count: number;
  transfer(call: 'receive', data: Buffer): Promise<void>;
}

/** Like `readRecords`, for a stream whose records have their data on other connections. Reads ahead on all of them. */
export async function* readSplitRecords(
  input: ByteReader,
  connections: DataSource,
): AsyncGenerator<IncrementPart> {
  const ahead: Promise<IncrementPart>[] = [];
  for await (const { part, hasData } of readHeads(input, streamTruncatedError)) {
    // The transfers must begin in the order of the records.
    const data = hasData ? await takeBlockBuffer(part.length) : undefined;
    const complete = data
      ? connections.transfer('receive', data).then(() => ({ ...part, data }))
      : Promise.resolve(part);
    // The error is thrown when this part is awaited in order.
    complete.catch(() => {});
    ahead.push(complete);
    if (ahead.length > 2 * connections.count) yield (await ahead.shift()) as IncrementPart;
  }
  for (const part of ahead) yield await part;
}

type Head =
  | { readonly part: IncrementRecord; readonly hasData: true }
  | { readonly part: IncrementPart; readonly hasData: false };

/** Yields the parts without the data of their records, which the caller must read. */
async function* readHeads(input: ByteReader, truncated: () => Error): AsyncGenerator<Head> {
  for (;;) {
    const bytes = await input.readExactly(headerBytes, truncated);
    const kind = bytes.readUInt8(0);
    if (kind === kinds.end) return;
    const length = bytes.readUInt32BE(11);
    const part = { disk: bytes.readUInt16BE(1), offset: Number(bytes.readBigUInt64BE(3)), length };
    if (kind === kinds.zeros) yield { part, hasData: false };
    else if ((kind !== kinds.data && kind !== kinds.mark) || length > maxLargeRecordBytes)
      throw new Error('the increment is damaged');
    else if (kind === kinds.data) yield { part, hasData: true };
    else {
      const text = (await input.readExactly(length, truncated)).toString('utf8');
      yield { part: JSON.parse(text) as SnapshotMark, hasData: false };
    }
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
