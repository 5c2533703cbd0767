/** Writes a VMA archive as a stream. The format accepts the clusters of all disks in any order. */

import { hash, randomBytes } from 'node:crypto';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { withPooledBuffer } from '../../../host/native/buffer-pool.ts';
import { splitAtZeros } from '../../../storage/copy/blocks/compare.ts';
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

/**
 * Consumes whole extents. After the header, calls may be concurrent, and their data may be written in any order. The
 * caller reuses the buffer once the promise resolves.
 */
export type Sink = (bytes: Buffer) => Promise<void>;

/** Number of clusters that are sent to the sink together. With their two extent headers, they fit a pooled buffer. */
const clustersInPart = 64;
/** Extents without data consist of a header alone, so this many are collected for one call of the sink. */
const emptyExtentsInPart = 256;

/** Each cluster of each device must be added exactly once. Calls may be concurrent. */
export class VmaWriter {
  private readonly uuid = randomBytes(16);
  /** Extent headers that list clusters of zeros. Only the last one may be incomplete. */
  private emptyExtents: Buffer[] = [];
  private clustersInLastExtent = clustersInExtent;

  private constructor(private readonly sink: Sink) {}

  /** Writes the header. `created` is in seconds since the epoch. */
  static async begin(content: VmaContent, created: number, sink: Sink): Promise<VmaWriter> {
    const writer = new VmaWriter(sink);
    await sink(headerOf(content, created, writer.uuid));
    return writer;
  }

  /** Adds consecutive clusters of a device (numbered from 0). Only the last cluster of a device may be short. */
  async data(device: number, cluster: number, bytes: Buffer): Promise<void> {
    for (let done = 0; done * clusterSize < bytes.length; done += clustersInPart)
      await withPooledBuffer(async (memory) => {
        let end = 0;
        for (const first of [done, done + clustersInPart / 2]) {
          const half = bytes.subarray(first * clusterSize, (first + clustersInPart / 2) * clusterSize);
          if (half.length > 0) end += this.fillExtent(memory.subarray(end), device, cluster + first, half);
        }
        await this.sink(memory.subarray(0, end));
      });
  }

  /** Like `data`, for clusters that contain only zeros. */
  async zeros(device: number, cluster: number, count: number): Promise<void> {
    for (let index = 0; index < count; index++) {
      if (this.clustersInLastExtent === clustersInExtent) {
        this.emptyExtents.push(Buffer.allocUnsafe(extentHeader).fill(0));
        this.clustersInLastExtent = 0;
      }
      setEntry(this.emptyExtents.at(-1) as Buffer, this.clustersInLastExtent++, device, cluster + index, 0);
      if (this.clustersInLastExtent === clustersInExtent && this.emptyExtents.length === emptyExtentsInPart)
        await this.sendEmptyExtents();
    }
  }

  /** Completes the archive, once all other calls have resolved. */
  async finish(): Promise<void> {
    if (this.emptyExtents.length > 0) await this.sendEmptyExtents();
  }

  private sendEmptyExtents(): Promise<void> {
    const headers = this.emptyExtents;
    this.emptyExtents = [];
    this.clustersInLastExtent = clustersInExtent;
    for (const header of headers) this.completeHeader(header, 0);
    return this.sink(Buffer.concat(headers));
  }

  /** Writes an extent with the non-zero blocks of `bytes` to `target`, and returns its length. */
  private fillExtent(target: Buffer, device: number, cluster: number, bytes: Buffer): number {
    const masks = new Uint16Array(Math.ceil(bytes.length / clusterSize));
    let blocks = 0;
    for (const { offset, length, data } of splitAtZeros(0, bytes, blockSize)) {
      if (!data) continue;
      data.copy(target, extentHeader + blocks * blockSize);
      for (let start = offset; start < offset + length; start += blockSize, blocks++) {
        const index = Math.floor(start / clusterSize);
        masks[index] = (masks[index] ?? 0) | (1 << ((start % clusterSize) / blockSize));
      }
      // The last block of a device may be short.
      const end = extentHeader + blocks * blockSize;
      if (length % blockSize > 0) target.fill(0, end - blockSize + (length % blockSize), end);
    }
    const header = target.subarray(0, extentHeader).fill(0);
    for (const [index, mask] of masks.entries()) setEntry(header, index, device, cluster + index, mask);
    this.completeHeader(header, blocks);
    return extentHeader + blocks * blockSize;
  }

  private completeHeader(header: Buffer, blocks: number): void {
    extentMagic.copy(header, 0);
    header.writeUInt16BE(blocks, extentAt.blocks);
    this.uuid.copy(header, extentAt.uuid);
    // The checksum field is still zero.
    hash('md5', header, 'buffer').copy(header, extentAt.checksum);
  }
}

/** `mask` has a bit for each block of the cluster that the extent stores. */
function setEntry(header: Buffer, index: number, device: number, cluster: number, mask: number): void {
  const entry = extentAt.clusters + index * 8;
  header.writeUInt16BE(mask, entry);
  header.writeUInt8(device + 1, entry + 3);
  header.writeUInt32BE(cluster, entry + 4);
}

function headerOf({ files, devices }: VmaContent, created: number, uuid: Buffer): Buffer {
  // Offset 0 means "no blob", so the first blob starts at offset 1.
  const blobs: Buffer[] = [Buffer.alloc(1)];
  let position = 1;
  const blob = (data: Buffer, name: string): number => {
    if (data.length > maxBlobBytes) {
      throw new RyokanError(
        'unsupported',
        msg`[backup.fileTooLarge] '${name}' has ${data.length} bytes, but a backup can store at most ${maxBlobBytes}. Shorten the notes of the VM`,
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
