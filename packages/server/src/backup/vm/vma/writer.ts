/** Writes a VMA archive as a stream, buffering at most two extents in memory. */
import { randomBytes } from 'node:crypto';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import {
  at,
  blockSize,
  clusterSize,
  clustersInExtent,
  deviceEntry,
  extentAt,
  extentHeader,
  extentMagic,
  fixedHeader,
  headerChecksum,
  magic,
  maxBlobBytes,
  type VmaDevice,
  type VmaFile,
  version,
} from './layout.ts';

export interface VmaContent {
  readonly files: readonly VmaFile[];
  /** At most 254 devices. */
  readonly devices: readonly VmaDevice[];
}

/** Consumes bytes. The caller may reuse the buffer once the promise resolves. */
export type Sink = (bytes: Buffer) => Promise<void>;

const zeroBlock = Buffer.alloc(blockSize);

export class VmaWriter {
  private readonly uuid = randomBytes(16);
  private extent = Buffer.allocUnsafe(extentHeader + clustersInExtent * clusterSize);
  private other = Buffer.allocUnsafe(this.extent.length);
  private clusters = 0;
  private end = extentHeader;
  private sending: Promise<void> = Promise.resolve();

  private constructor(private readonly sink: Sink) {}

  /** Writes the header. `created` is in seconds since the epoch. */
  static async begin(content: VmaContent, created: number, sink: Sink): Promise<VmaWriter> {
    const writer = new VmaWriter(sink);
    await sink(headerOf(content, created, writer.uuid));
    return writer;
  }

  /**
   * Adds consecutive clusters of a device (numbered from 0). Only the last cluster of a device may be short.
   * Each cluster must be added exactly once.
   */
  async data(device: number, cluster: number, bytes: Buffer): Promise<void> {
    for (let offset = 0; offset < bytes.length; offset += clusterSize) {
      const part = bytes.subarray(offset, offset + clusterSize);
      const mask = this.addBlocks(part);
      await this.addCluster(device, cluster + offset / clusterSize, mask);
    }
  }

  /** Like `data`, for clusters that contain only zeros. */
  async zeros(device: number, cluster: number, count: number): Promise<void> {
    for (let index = 0; index < count; index++) await this.addCluster(device, cluster + index, 0);
  }

  /** Writes the remaining clusters, which completes the archive. */
  async finish(): Promise<void> {
    if (this.clusters > 0) await this.flush();
    await this.sending;
  }

  /** Appends the non-zero blocks of a cluster and returns their bit mask. */
  private addBlocks(cluster: Buffer): number {
    let mask = 0;
    let runStart = 0;
    for (let block = 0; block * blockSize < cluster.length; block++) {
      const begin = block * blockSize;
      const end = Math.min(begin + blockSize, cluster.length);
      if (cluster[begin] !== 0 || cluster.compare(zeroBlock, 0, end - begin, begin, end) !== 0)
        mask |= 1 << block;
      else {
        this.addRun(cluster, runStart, begin);
        runStart = end;
      }
    }
    this.addRun(cluster, runStart, cluster.length);
    return mask;
  }

  /** Appends consecutive blocks with one copy. */
  private addRun(cluster: Buffer, begin: number, end: number): void {
    if (begin === end) return;
    const dataEnd = this.end + cluster.copy(this.extent, this.end, begin, end);
    this.end += Math.ceil((end - begin) / blockSize) * blockSize;
    // Zero the rest of a short block, so that stale buffer contents do not leak into the archive.
    this.extent.fill(0, dataEnd, this.end);
  }

  private async addCluster(device: number, cluster: number, mask: number): Promise<void> {
    const entry = extentAt.clusters + this.clusters * 8;
    this.extent.writeUInt16BE(mask, entry);
    this.extent.writeUInt8(0, entry + 2);
    this.extent.writeUInt8(device + 1, entry + 3);
    this.extent.writeUInt32BE(cluster, entry + 4);
    this.clusters++;
    if (this.clusters === clustersInExtent) await this.flush();
  }

  private async flush(): Promise<void> {
    const { extent } = this;
    extent.fill(0, extentAt.clusters + this.clusters * 8, extentHeader);
    extentMagic.copy(extent, 0);
    extent.writeUInt16BE(0, 4);
    extent.writeUInt16BE((this.end - extentHeader) / blockSize, extentAt.blocks);
    this.uuid.copy(extent, extentAt.uuid);
    headerChecksum(extent.subarray(0, extentHeader), extentAt.checksum).copy(extent, extentAt.checksum);
    const bytes = extent.subarray(0, this.end);
    // Wait for the previous write, which frees the other buffer.
    await this.sending;
    this.sending = this.sink(bytes);
    // The error is handled the next time `sending` is awaited.
    this.sending.catch(() => {});
    [this.extent, this.other] = [this.other, this.extent];
    this.clusters = 0;
    this.end = extentHeader;
  }
}

function headerOf({ files, devices }: VmaContent, created: number, uuid: Buffer): Buffer {
  // Offset 0 means "no blob", so the first blob starts at offset 1.
  const blobs: Buffer[] = [Buffer.alloc(1)];
  let position = 1;
  const blob = (data: Buffer, name: string): number => {
    if (data.length > maxBlobBytes) {
      throw new RyokanError(
        'unsupported',
        msg(
          'backup.fileTooLarge',
        )`'${name}' has ${data.length} bytes, but a backup can store at most ${maxBlobBytes}. Shorten the notes of the VM`,
      );
    }
    const length = Buffer.alloc(2);
    length.writeUInt16LE(data.length);
    blobs.push(length, data);
    const begin = position;
    position += 2 + data.length;
    return begin;
  };
  const fixed = Buffer.alloc(fixedHeader);
  for (const [index, { name, data }] of files.entries()) {
    fixed.writeUInt32BE(blob(Buffer.from(`${name}\0`), name), at.configNames + index * 4);
    fixed.writeUInt32BE(blob(data, name), at.configData + index * 4);
  }
  for (const [index, { name, size }] of devices.entries()) {
    const entry = at.devices + (index + 1) * deviceEntry;
    fixed.writeUInt32BE(blob(Buffer.from(`${name}\0`), name), entry);
    fixed.writeBigUInt64BE(BigInt(size), entry + 8);
  }
  const size = Math.ceil((fixedHeader + position) / 512) * 512;
  magic.copy(fixed, 0);
  fixed.writeUInt32BE(version, at.version);
  uuid.copy(fixed, at.uuid);
  fixed.writeBigInt64BE(BigInt(created), at.created);
  fixed.writeUInt32BE(fixedHeader, at.blobOffset);
  fixed.writeUInt32BE(position, at.blobSize);
  fixed.writeUInt32BE(size, at.headerSize);
  const header = Buffer.concat([fixed, ...blobs], size);
  headerChecksum(header, at.checksum).copy(header, at.checksum);
  return header;
}
