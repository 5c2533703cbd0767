/**
 * Encodes and decodes the subset of the kernel's FUSE protocol (include/uapi/linux/fuse.h, version 7.31) that
 * a small file system needs. FUSE uses host byte order, which is little-endian on Debian's 64-bit
 * architectures.
 */

export const Operation = {
  lookup: 1,
  forget: 2,
  getattr: 3,
  setattr: 4,
  readlink: 5,
  mkdir: 9,
  unlink: 10,
  rmdir: 11,
  rename: 12,
  open: 14,
  read: 15,
  write: 16,
  statfs: 17,
  release: 18,
  fsync: 20,
  flush: 25,
  init: 26,
  opendir: 27,
  readdir: 28,
  releasedir: 29,
  access: 34,
  create: 35,
  interrupt: 36,
  destroy: 38,
  batchForget: 42,
  rename2: 45,
} as const;

/** Linux errno values. */
export const errno = {
  ENOENT: 2,
  EIO: 5,
  EACCES: 13,
  EBUSY: 16,
  EEXIST: 17,
  EXDEV: 18,
  ENOTDIR: 20,
  EISDIR: 21,
  EINVAL: 22,
  EFBIG: 27,
  ENOSPC: 28,
  EROFS: 30,
  ENOSYS: 38,
  ENOTEMPTY: 39,
  ESTALE: 116,
} as const;

export interface FuseRequest {
  readonly operation: number;
  readonly id: bigint;
  /** Node ID of the file or directory that the request refers to. */
  readonly node: number;
  readonly body: Buffer;
}

const requestHeaderBytes = 40;
const responseHeaderBytes = 16;
/** Maximum payload of a write request, in bytes. */
export const maxWriteBytes = 128 * 1024;
export const requestSize = maxWriteBytes + 4096;

export function readRequest(bytes: Buffer): FuseRequest {
  return {
    operation: bytes.readUInt32LE(4),
    id: bytes.readBigUInt64LE(8),
    node: Number(bytes.readBigUInt64LE(16)),
    body: bytes.subarray(requestHeaderBytes, bytes.readUInt32LE(0)),
  };
}

export function encodeFuseResponse(id: bigint, error: number, body: Buffer = Buffer.alloc(0)): Buffer {
  const head = Buffer.alloc(responseHeaderBytes);
  head.writeUInt32LE(responseHeaderBytes + body.length, 0);
  head.writeInt32LE(-error, 4);
  head.writeBigUInt64LE(id, 8);
  return Buffer.concat([head, body]);
}

/**
 * Builds the response to `init`. Enables FUSE_ATOMIC_O_TRUNC, so the kernel passes O_TRUNC to `open` instead
 * of truncating the file in a separate request.
 */
export function initResponse(): Buffer {
  const atomicTruncate = 1 << 3;
  const bigWrites = 1 << 5;
  const body = Buffer.alloc(64);
  body.writeUInt32LE(7, 0);
  body.writeUInt32LE(31, 4);
  body.writeUInt32LE(maxWriteBytes, 8);
  body.writeUInt32LE(atomicTruncate | bigWrites, 12);
  body.writeUInt16LE(16, 16);
  body.writeUInt16LE(12, 18);
  body.writeUInt32LE(maxWriteBytes, 20);
  body.writeUInt32LE(1, 24);
  return body;
}

export interface Attributes {
  readonly node: number;
  readonly size: number;
  /** File type and permission bits, as in stat(2). */
  readonly mode: number;
  /** Milliseconds since the epoch. */
  readonly time: number;
  /** What the kernel may keep for `cacheSeconds`: only the node of the name, or also the attributes. */
  readonly cache?: 'name' | 'all' | undefined;
}

const cacheSeconds = 1n;

function attributes({ node, size, mode, time }: Attributes): Buffer {
  const body = Buffer.alloc(88);
  const seconds = BigInt(Math.floor(time / 1000));
  body.writeBigUInt64LE(BigInt(node), 0);
  body.writeBigUInt64LE(BigInt(size), 8);
  body.writeBigUInt64LE(BigInt(Math.ceil(size / 512)), 16);
  for (const at of [24, 32, 40]) body.writeBigUInt64LE(seconds, at);
  for (const at of [48, 52, 56]) body.writeUInt32LE(Math.floor(time % 1000) * 1_000_000, at);
  body.writeUInt32LE(mode, 60);
  body.writeUInt32LE(1, 64);
  body.writeUInt32LE(4096, 80);
  return body;
}

/** Builds the response to `lookup`, `create` and `mkdir`. */
export function entryResponse(found: Attributes): Buffer {
  const head = Buffer.alloc(40);
  head.writeBigUInt64LE(BigInt(found.node), 0);
  if (found.cache) head.writeBigUInt64LE(cacheSeconds, 16);
  if (found.cache === 'all') head.writeBigUInt64LE(cacheSeconds, 24);
  return Buffer.concat([head, attributes(found)]);
}

export function attributesResponse(found: Attributes): Buffer {
  const head = Buffer.alloc(16);
  if (found.cache === 'all') head.writeBigUInt64LE(cacheSeconds, 0);
  return Buffer.concat([head, attributes(found)]);
}

/** Builds the message FUSE_NOTIFY_INVAL_INODE. The negative offset limits it to the attributes, so it never blocks. */
export function invalidateAttributes(node: number): Buffer {
  const notifyInvalidateInode = 2;
  const body = Buffer.alloc(24);
  body.writeBigUInt64LE(BigInt(node), 0);
  body.writeBigInt64LE(-1n, 8);
  return encodeFuseResponse(0n, -notifyInvalidateInode, body);
}

/**
 * Builds the response to `open`. Direct I/O bypasses the page cache, so readers see writes from other nodes.
 */
export function openResponse(handle: number): Buffer {
  const directIo = 1;
  const body = Buffer.alloc(16);
  body.writeBigUInt64LE(BigInt(handle), 0);
  body.writeUInt32LE(directIo, 8);
  return body;
}

export function writeResponse(size: number): Buffer {
  const body = Buffer.alloc(8);
  body.writeUInt32LE(size, 0);
  return body;
}

export function statfsResponse(): Buffer {
  const body = Buffer.alloc(80);
  body.writeUInt32LE(4096, 40);
  body.writeUInt32LE(255, 44);
  body.writeUInt32LE(4096, 48);
  return body;
}

export interface FolderEntry {
  readonly name: string;
  readonly node: number;
  readonly mode: number;
}

/**
 * Builds the response to `readdir` with as many entries as fit in `size` bytes, starting at index `offset`.
 */
export function readdirResponse(entries: readonly FolderEntry[], offset: number, size: number): Buffer {
  const pieces: Buffer[] = [];
  let length = 0;
  for (const [index, { name, node, mode }] of entries.entries()) {
    if (index < offset) continue;
    const text = Buffer.from(name);
    const piece = Buffer.alloc(24 + Math.ceil(text.length / 8) * 8);
    if (length + piece.length > size) break;
    piece.writeBigUInt64LE(BigInt(node), 0);
    piece.writeBigUInt64LE(BigInt(index + 1), 8);
    piece.writeUInt32LE(text.length, 16);
    piece.writeUInt32LE(mode >> 12, 20);
    text.copy(piece, 24);
    pieces.push(piece);
    length += piece.length;
  }
  return Buffer.concat(pieces);
}

/** Parses NUL-terminated strings, starting at byte offset `start`. */
export const parseFuseNames = (body: Buffer, start: number): string[] =>
  body.subarray(start).toString('utf8').split('\0').slice(0, -1);
