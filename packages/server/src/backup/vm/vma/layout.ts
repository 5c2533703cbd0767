/**
 * Defines VMA, the archive format for VM backups. A header with the config files and the disks' names and
 * sizes is followed by extents of up to 59 clusters in any order. Numbers are big-endian, except for the
 * two-byte length before each blob.
 */
import { createHash } from 'node:crypto';

export const magic = Buffer.from('VMA\0', 'latin1');
export const extentMagic = Buffer.from('VMAE', 'latin1');
export const version = 1;

/** Size of the fixed part of the header, which precedes the blobs. */
export const fixedHeader = 12_288;
/** Offsets of the header fields. */
export const at = {
  version: 4,
  uuid: 8,
  created: 24,
  checksum: 32,
  blobOffset: 48,
  blobSize: 52,
  headerSize: 56,
  configNames: 2044,
  configData: 3068,
  devices: 4096,
} as const;
/** Number of entries in each header table. Device entry 0 is unused. */
export const tableEntries = 256;
export const deviceEntry = 32;

/** Offsets of the fields in an extent header. */
export const extentAt = { blocks: 6, uuid: 8, checksum: 24, clusters: 40 } as const;
export const extentHeader = 512;
export const clustersInExtent = 59;

export const blockSize = 4096;
export const clusterSize = 65_536;
export const blocksInCluster = clusterSize / blockSize;

export const maxBlobBytes = 65_535;

/** A config file stored with the disks: `qemu-server.conf` or `qemu-server.fw`. */
export interface VmaFile {
  readonly name: string;
  readonly data: Buffer;
}

export interface VmaDevice {
  /** Device name, such as `drive-scsi0`. */
  readonly name: string;
  /** Size in bytes. */
  readonly size: number;
}

/** Returns the MD5 of a header, with its checksum field treated as zeros. */
export function headerChecksum(header: Buffer, checksumOffset: number): Buffer {
  return createHash('md5')
    .update(header.subarray(0, checksumOffset))
    .update(Buffer.alloc(16))
    .update(header.subarray(checksumOffset + 16))
    .digest();
}
