/** Sends the parts of a disk that the target does not have yet. */

import type { Writable } from 'node:stream';
import { releaseBlockBuffer } from '../../storage/copy/blocks/buffers.ts';
import { maxNbdRangeBytes, type NbdClient } from '../../storage/images/nbd/client.ts';
import type { ByteReader } from '../../util/byte-reader.ts';
import type { RateLimit } from '../../util/rate-limit.ts';
import type { DataConnections } from '../data-connections.ts';
import { digestedParts, type ReadDisk, readDigests } from './compared-disk.ts';
import { differences, piecesIn, rangesIn, withoutZeroBlocks } from './disk-difference.ts';
import {
  bytesOf,
  endRecord,
  type IncrementPart,
  type IncrementRecord,
  isMark,
  maxLargeRecordBytes,
  maxRecordBytes,
  recordHead,
  type SendMode,
  withData,
} from './format.ts';

export interface SentDisk {
  readonly number: number;
  readonly disk: ReadDisk;
  /** Client whose extents report the changed ranges. */
  readonly changes: Pick<NbdClient, 'extents'> | undefined;
  readonly mode: SendMode;
  /**
   * An earlier state of the disk that the target also receives in this run. If set, only the differences from
   * that state are sent.
   */
  readonly before?: ReadDisk;
  readonly onProgress: (fraction: number) => void;
}

/** Maximum number of concurrent reads. */
const maxConcurrentReads = 4;

const isContinuedBy = (zeros: IncrementRecord, next: IncrementRecord): boolean =>
  !next.data && zeros.offset + zeros.length === next.offset && zeros.length + next.length <= maxNbdRangeBytes;

export class IncrementWriter {
  /** Transfers on the data connections, oldest first. */
  private readonly sending: Promise<void>[] = [];

  constructor(
    private readonly connection: Pick<Writable, 'write' | 'destroyed' | 'destroy'>,
    /** Stream from the target, which carries the digests of the disks in `compare` mode. */
    private readonly input: ByteReader,
    private readonly limit: RateLimit,
    private readonly signal: AbortSignal,
    /** Without them, the data follows each record on the main connection. */
    private readonly dataConnections?: DataConnections,
  ) {}

  /** Sends a disk and returns the number of data bytes sent. */
  async sendDisk(sent: SentDisk): Promise<number> {
    const { number, disk, mode, before, changes, onProgress } = sent;
    let bytes = 0;
    const records = before
      ? differences(number, before, disk, changes)
      : mode === 'compare'
        ? this.differing(number, disk)
        : this.changed(sent);
    // Zeros cause no backpressure. Unmerged, their records would fill the connection while the target writes the first ones.
    let zeros: IncrementRecord | undefined;
    for await (const record of records) {
      this.signal.throwIfAborted();
      await this.limit.throttle(record.data?.length ?? 0, this.signal);
      if (zeros && isContinuedBy(zeros, record)) zeros = { ...zeros, length: zeros.length + record.length };
      else {
        if (zeros) await this.add(zeros);
        zeros = record.data ? undefined : record;
        if (record.data) await this.add(record);
      }
      bytes += record.data?.length ?? 0;
      onProgress(record.offset / disk.size);
    }
    if (zeros) await this.add(zeros);
    return bytes;
  }

  /** The caller must not change the data of a record afterward, because it may still be in transit. */
  async add(part: IncrementPart): Promise<void> {
    const { dataConnections, sending } = this;
    if (isMark(part) || !part.data || !dataConnections) {
      for (const bytes of bytesOf(part)) await this.write(bytes);
      if (!isMark(part)) releaseBlockBuffer(part.data);
      return;
    }
    const sent = dataConnections.transfer('send', part.data).then(() => releaseBlockBuffer(part.data));
    // This makes the target give up too. The error is thrown when the transfer is awaited in order.
    sent.catch(() => this.connection.destroy());
    sending.push(sent);
    await this.write(recordHead(part));
    if (sending.length > 2 * dataConnections.count) await sending.shift();
  }

  async end(): Promise<void> {
    // The target reads ahead, and needs the end record to take the last data.
    await this.write(endRecord());
    for (const sent of this.sending.splice(0)) await sent;
  }

  write(bytes: Buffer): Promise<void> {
    return new Promise((resolve, reject) => {
      if (this.connection.destroyed) return reject(new Error('the target closed the connection'));
      this.connection.write(bytes, (error) => (error ? reject(error) : resolve()));
    });
  }

  private async *differing(number: number, disk: SentDisk['disk']): AsyncGenerator<IncrementRecord> {
    let other: Awaited<ReturnType<typeof readDigests>> = { digest: Buffer.alloc(0), count: 0 };
    for await (const { offset, length, digest, count, data } of digestedParts(disk, this.signal)) {
      const partBytes = length / count;
      for (let done = 0; done < count; ) {
        if (other.count === 0) other = await readDigests(this.input);
        const common = Math.min(count - done, other.count);
        if (!other.digest.equals(digest))
          yield {
            disk: number,
            offset: offset + done * partBytes,
            length: common * partBytes,
            ...(data ? { data } : {}),
          };
        other = { ...other, count: other.count - common };
        done += common;
      }
    }
  }

  private async *changed({ number, disk, changes, mode }: SentDisk): AsyncGenerator<IncrementRecord> {
    if (mode === 'changes' && !changes) throw new Error('QEMU no longer knows what has changed');
    // Small records keep to a rate limit more evenly.
    const recordBytes =
      this.dataConnections && this.limit.rate === undefined ? maxLargeRecordBytes : maxRecordBytes;
    const reading: Promise<IncrementRecord>[] = [];
    for await (const range of rangesIn(mode === 'changes' ? changes : undefined, disk.size)) {
      for await (const { offset, length, zero } of piecesIn(disk, range, recordBytes)) {
        const record = zero
          ? Promise.resolve({ disk: number, offset, length })
          : withData({ disk: number, offset, length }, (data) => disk.read(offset, data));
        // The error is handled when this read is awaited in order.
        record.catch(() => {});
        reading.push(record);
        if (reading.length >= maxConcurrentReads)
          yield* withoutZeroBlocks((await reading.shift()) as IncrementRecord);
      }
    }
    for (const record of reading) yield* withoutZeroBlocks(await record);
  }
}
