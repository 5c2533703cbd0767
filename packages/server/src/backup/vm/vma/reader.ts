/**
 * Reads a VMA archive as a stream. It detects as much corruption as the format allows: invalid headers and
 * missing or duplicate clusters.
 */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import type { ByteReader } from '../../../util/byte-reader.ts';
import {
  at,
  blockSize,
  blocksInCluster,
  clusterSize,
  clustersInExtent,
  deviceEntry,
  extentAt,
  extentHeader,
  extentMagic,
  fixedHeader,
  headerChecksum,
  magic,
  tableEntries,
  type VmaDevice,
  type VmaFile,
  version,
} from './layout.ts';

/** Header size limit. No valid header can be this large. */
const maxHeaderBytes = 64 * 1024 ** 2;

export interface VmaHeader {
  /** Creation time in seconds since the epoch. */
  readonly created: number;
  readonly files: readonly VmaFile[];
  /** Devices by the ID that clusters refer to. ID 0 is unused, and IDs need not be consecutive. */
  readonly devices: ReadonlyMap<number, VmaDevice>;
  readonly uuid: Buffer;
}

/** A range of a device. */
export interface VmaPiece {
  readonly device: number;
  /** Offset in bytes from the start of the device. */
  readonly offset: number;
  readonly length: number;
  /** Undefined if the range is all zeros. The buffer is valid only until the next piece is requested. */
  readonly data?: Buffer;
}

export async function readVmaHeader(bytes: ByteReader): Promise<VmaHeader> {
  const fixed = await bytes.read(fixedHeader);
  if (fixed.length < fixedHeader || !fixed.subarray(0, 4).equals(magic))
    throw damaged(bytes, msg`[backup.notVma] it is not a VMA archive`);
  const found = fixed.readUInt32BE(at.version);
  if (found !== version)
    throw damaged(bytes, msg`[backup.vmaVersion] version ${found} of the format is not supported`);
  const size = fixed.readUInt32BE(at.headerSize);
  if (size < fixedHeader || size > maxHeaderBytes) throw damaged(bytes, badHeader);
  const header = Buffer.concat([fixed, await bytes.read(size - fixedHeader)]);
  if (header.length < size) throw damaged(bytes, cutOff);
  const checksum = header.subarray(at.checksum, at.checksum + 16);
  if (!headerChecksum(header, at.checksum).equals(checksum)) throw damaged(bytes, badHeader);
  const blob = (pointer: number): Buffer | undefined => {
    const begin = header.readUInt32BE(at.blobOffset) + pointer;
    if (pointer === 0) return undefined;
    if (begin + 2 > size) throw damaged(bytes, badHeader);
    const end = begin + 2 + header.readUInt16LE(begin);
    if (end > size) throw damaged(bytes, badHeader);
    return header.subarray(begin + 2, end);
  };
  const name = (pointer: number) => blob(pointer)?.toString('utf8').replace(/\0.*$/s, '');
  const files: VmaFile[] = [];
  const devices = new Map<number, VmaDevice>();
  for (let index = 0; index < tableEntries; index++) {
    const fileName = name(header.readUInt32BE(at.configNames + index * 4));
    const data = blob(header.readUInt32BE(at.configData + index * 4));
    if (fileName && data) files.push({ name: fileName, data });
    const entry = at.devices + index * deviceEntry;
    const deviceName = name(header.readUInt32BE(entry));
    const bytesOfDevice = Number(header.readBigUInt64BE(entry + 8));
    if (index > 0 && deviceName && bytesOfDevice > 0) {
      if (!Number.isSafeInteger(bytesOfDevice)) throw damaged(bytes, badHeader);
      devices.set(index, { name: deviceName, size: bytesOfDevice });
    }
  }
  const created = Number(header.readBigInt64BE(at.created));
  return { created, files, devices, uuid: header.subarray(at.uuid, at.uuid + 16) };
}

/**
 * Yields the contents of the devices in archive order. Throws at the end if a cluster is missing, in which
 * case the data written so far must be discarded.
 */
export async function* readVmaPieces(bytes: ByteReader, header: VmaHeader): AsyncGenerator<VmaPiece> {
  const seen = new Map([...header.devices].map(([number, { size }]) => [number, new ClusterSet(size)]));
  const head = Buffer.alloc(extentHeader);
  const data = Buffer.alloc(clusterSize);
  for (;;) {
    const length = await bytes.fill(head);
    if (length === 0) break;
    if (length < extentHeader) throw damaged(bytes, cutOff);
    assertValidExtent(bytes, head, header);
    for (let index = 0; index < clustersInExtent; index++) {
      const entry = extentAt.clusters + index * 8;
      const [mask, device] = [head.readUInt16BE(entry), head.readUInt8(entry + 3)];
      // Skip an unused table entry.
      if (device === 0) continue;
      const cluster = head.readUInt32BE(entry + 4);
      const size = header.devices.get(device)?.size;
      if (size === undefined || !seen.get(device)?.add(cluster))
        throw damaged(
          bytes,
          msg`[backup.badCluster] a part of a disk is duplicated or does not belong to any disk`,
        );
      const offset = cluster * clusterSize;
      const part = { device, offset, length: Math.min(clusterSize, size - offset) };
      if (mask === 0) {
        yield part;
        continue;
      }
      if (!(await readBlocks(bytes, mask, data))) throw damaged(bytes, cutOff);
      yield { ...part, data: data.subarray(0, part.length) };
    }
  }
  for (const [device, clusters] of seen) {
    if (clusters.isComplete) continue;
    const { name } = header.devices.get(device) as VmaDevice;
    throw damaged(bytes, msg`[backup.missingClusters] parts of '${name}' are missing`);
  }
}

function assertValidExtent(bytes: ByteReader, head: Buffer, { uuid }: VmaHeader): void {
  const checksum = head.subarray(extentAt.checksum, extentAt.checksum + 16);
  const isValid =
    head.subarray(0, 4).equals(extentMagic) &&
    head.subarray(extentAt.uuid, extentAt.uuid + 16).equals(uuid) &&
    headerChecksum(head, extentAt.checksum).equals(checksum);
  if (!isValid) throw damaged(bytes, badExtent);
  let blocks = 0;
  for (let index = 0; index < clustersInExtent; index++) {
    const entry = extentAt.clusters + index * 8;
    if (head.readUInt8(entry + 3) !== 0) blocks += bitsIn(head.readUInt16BE(entry));
  }
  if (blocks !== head.readUInt16BE(extentAt.blocks)) throw damaged(bytes, badExtent);
}

/**
 * Reads a cluster's stored blocks into position and zeroes the other blocks. Returns false if the stream ends
 * early.
 */
async function readBlocks(bytes: ByteReader, mask: number, cluster: Buffer): Promise<boolean> {
  for (let block = 0; block < blocksInCluster;) {
    const present = (mask >> block) & 1;
    let end = block + 1;
    while (end < blocksInCluster && ((mask >> end) & 1) === present) end++;
    const run = cluster.subarray(block * blockSize, end * blockSize);
    if (!present) run.fill(0);
    else if ((await bytes.fill(run)) < run.length) return false;
    block = end;
  }
  return true;
}

function bitsIn(mask: number): number {
  let count = 0;
  for (let rest = mask; rest !== 0; rest &= rest - 1) count++;
  return count;
}

/** Tracks which clusters of a device have been received. */
class ClusterSet {
  private readonly bits: Uint8Array;
  private left: number;
  private readonly count: number;

  constructor(size: number) {
    this.count = Math.ceil(size / clusterSize);
    this.left = this.count;
    this.bits = new Uint8Array(Math.ceil(this.count / 8));
  }

  get isComplete(): boolean {
    return this.left === 0;
  }

  /** Returns false if the cluster is a duplicate or is beyond the end of the device. */
  add(cluster: number): boolean {
    const bit = 1 << (cluster & 7);
    const present = this.bits[cluster >> 3] ?? 0;
    if (cluster >= this.count || (present & bit) !== 0) return false;
    this.bits[cluster >> 3] = present | bit;
    this.left--;
    return true;
  }
}

const cutOff = msg`[backup.cutOff] it is truncated`;
const badHeader = msg`[backup.badHeader] its header is damaged`;
const badExtent = msg`[backup.badExtent] the header of a section is damaged`;

function damaged(bytes: ByteReader, problem: Text): RyokanError {
  return new RyokanError(
    'failed',
    msg`[backup.damaged] the backup is damaged at byte ${bytes.position} of its unpacked content: ${problem}. Restore another backup`,
  );
}
