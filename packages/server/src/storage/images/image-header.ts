/**
 * Reads the virtual size and backing file directly from an image header, because running qemu-img on
 * thousands of images would take minutes. Headers are untrusted, so every offset and length is validated
 * before use.
 */
import { open } from 'node:fs/promises';
import type { ImageFormat } from '@ryokan/api/schema/volume-id.ts';

export interface ImageHeader {
  /** Virtual size in bytes. */
  readonly virtualSize: number;
  /** Backing file name exactly as stored in the image. */
  readonly backingFile?: string;
  /** Set if the guest data is in a separate file, which the header names. */
  readonly hasDataFile?: true;
}

const sector = 512;
/** Maximum length of a backing file name. See docs/interop/qcow2.txt in QEMU. */
const maxBackingNameBytes = 1023;

/**
 * Reads the header of an image file. Returns undefined if the file is not a valid image of this format. Does
 * not apply to raw images, whose size is the file size.
 */
export const readImageHeader = (path: string, format: ImageFormat): Promise<ImageHeader | undefined> =>
  withImageFile(path, (read) => readImageHeaderOf(read, format));

/** Opens a local image file for `work`. */
export async function withImageFile<T>(path: string, work: (read: Read) => Promise<T>): Promise<T> {
  const file = await open(path, 'r');
  try {
    return await work(async (offset, length) => {
      const bytes = Buffer.alloc(length);
      const { bytesRead } = await file.read(bytes, 0, length, offset);
      return bytes.subarray(0, bytesRead);
    });
  } finally {
    await file.close();
  }
}

/** Reads a byte range of an image. Returns fewer bytes at the end of the image. */
export type Read = (offset: number, length: number) => Promise<Buffer>;

/** Like `readImageHeader`, but uses a `read` callback for images that are not local files. */
export async function readImageHeaderOf(read: Read, format: ImageFormat): Promise<ImageHeader | undefined> {
  const head = await read(0, sector);
  if (format === 'qcow2') return readQcow2(read, head);
  if (format === 'vmdk') return readSparseVmdk(head);
  return undefined;
}

/**
 * Parses a qcow2 header (docs/interop/qcow2.txt). The fields are big-endian, with the backing file offset at
 * byte 8, its length at 16, the cluster bits at 20 and the size at 24.
 */
async function readQcow2(read: Read, head: Buffer): Promise<ImageHeader | undefined> {
  if (head.length < 72 || head.readUInt32BE(0) !== 0x514649fb) return undefined;
  const version = head.readUInt32BE(4);
  const clusterBits = head.readUInt32BE(20);
  if ((version !== 2 && version !== 3) || clusterBits < 9 || clusterBits > 21) return undefined;
  const virtualSize = safeNumber(head.readBigUInt64BE(24));
  if (virtualSize === undefined) return undefined;
  const offset = head.readBigUInt64BE(8);
  const length = head.readUInt32BE(16);
  // Bit 2 of the incompatible features, which end at byte 79.
  const known = {
    virtualSize,
    ...(version === 3 && (head[79] ?? 0) & 4 ? { hasDataFile: true as const } : {}),
  };
  if (offset === 0n) return known;
  // The backing file name must be within the first cluster.
  if (length === 0 || length > maxBackingNameBytes || offset + BigInt(length) > 1n << BigInt(clusterBits)) {
    return undefined;
  }
  const name = await read(Number(offset), length);
  return name.length === length ? { ...known, backingFile: name.toString('utf8') } : undefined;
}

/**
 * Parses a sparse extent header (VMware Virtual Disk Format 1.1). It is little-endian, with the capacity in
 * sectors at byte 12.
 */
function readSparseVmdk(head: Buffer): ImageHeader | undefined {
  if (head.length < 20 || head.toString('latin1', 0, 4) !== 'KDMV') return undefined;
  const virtualSize = safeNumber(head.readBigUInt64LE(12) * BigInt(sector));
  return virtualSize === undefined ? undefined : { virtualSize };
}

function safeNumber(value: bigint): number | undefined {
  return value <= BigInt(Number.MAX_SAFE_INTEGER) ? Number(value) : undefined;
}
