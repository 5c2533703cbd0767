/** Sends the parts of a disk that the target does not have yet. */

import type { Writable } from 'node:stream';
import { releaseBlockBuffer } from '../../storage/copy/blocks/buffers.ts';
import type { Block, DiskMap } from '../../storage/copy/blocks/ranges.ts';
import type { ReadDisk } from '../../storage/copy/blocks/reader.ts';
import { maxNbdRangeBytes } from '../../storage/images/nbd/client.ts';
import type { ByteReader } from '../../util/byte-reader.ts';
import type { RateLimit } from '../../util/rate-limit.ts';
import type { DataConnections } from '../data-connections.ts';
import { sendChanges, sendDifferences, sendMismatches } from './disk-difference.ts';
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
} from './format.ts';

export interface SentDisk {
  readonly number: number;
  readonly disk: ReadDisk;
  /** Client whose extents report the changed ranges. */
  readonly changes: DiskMap | undefined;
  readonly mode: SendMode;
  /**
   * An earlier state of the disk that the target also receives in this run. If set, only the differences from
   * that state are sent.
   */
  readonly before?: ReadDisk;
  readonly onProgress: (fraction: number) => void;
}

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
    // Zeros cause no backpressure. Unmerged, their records would fill the connection while the target writes the first ones.
    let zeros: IncrementRecord | undefined;
    const send = async (block: Block) => {
      const record = { disk: number, ...block };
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
    };
    const source = { disk, changes, signal: this.signal, send };
    // Small records keep to a rate limit more evenly.
    const recordBytes =
      this.dataConnections && this.limit.rate === undefined ? maxLargeRecordBytes : maxRecordBytes;
    if (before) await sendDifferences(source, before);
    else if (mode === 'compare') await sendMismatches(source, this.input);
    else if (mode !== 'changes') await sendChanges({ ...source, changes: undefined }, recordBytes);
    else if (changes) await sendChanges(source, recordBytes);
    else throw new Error('QEMU no longer knows what has changed');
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
}
