/**
 * Index files, which list the chunks of a disk or stream. Disks use a fixed index with equally sized chunks.
 * Streams use a dynamic index that records the end offset of each chunk. The formats are defined in
 * pbs-datastore/src/fixed_index.rs and dynamic_index.rs of Proxmox Backup Server.
 */
import { createHash, randomBytes } from 'node:crypto';
import { msg } from '@ryokan/api/text.ts';
import { GrowingBuffer } from '../../util/growing-buffer.ts';
import { DamageError } from './damage.ts';
import type { DataKey } from './data-key.ts';

/** Size of a disk chunk in bytes. */
export const chunkSize = 4 * 1024 ** 2;
export const digestSize = 32;

const fixedMagic = Buffer.from('2f7f41ed91fd0fcd', 'hex');
const dynamicMagic = Buffer.from('1c914ea519bab3cd', 'hex');
const headerSize = 4096;
const headerOffsets = { uuid: 8, created: 24, checksum: 32, size: 64, chunkSize: 72 } as const;
const dynamicEntrySize = 8 + digestSize;

export interface ChunkRun {
  readonly digest: Buffer;
  /** Number of the first chunk, and the number of chunks. */
  readonly first: number;
  readonly count: number;
  /** The same range in bytes. */
  readonly offset: number;
  readonly length: number;
}

/** Ordered list of the chunks of a disk. The last chunk may be shorter than the others. */
export class FixedIndex {
  readonly count: number;
  readonly digests: Buffer;

  /**
   * `size` is the disk size in bytes. If `digests` is omitted, the caller fills in the digests with `set`.
   */
  constructor(
    readonly size: number,
    digests?: Buffer,
  ) {
    this.count = Math.ceil(size / chunkSize);
    this.digests = digests ?? Buffer.alloc(this.count * digestSize);
    if (this.digests.length !== this.count * digestSize) throw corruptIndexError();
  }

  digest(chunk: number): Buffer {
    return this.digests.subarray(chunk * digestSize, (chunk + 1) * digestSize);
  }

  /** Sets the digest of `count` consecutive chunks. */
  set(chunk: number, digest: Buffer, count = 1): void {
    this.digests.fill(digest, chunk * digestSize, (chunk + count) * digestSize);
  }

  /** Yields each run of consecutive equal chunks between two chunk numbers. A sparse disk has few of them. */
  *runs(from = 0, to = this.count): Generator<ChunkRun> {
    const { digests } = this;
    // Each digest of a run equals the one before it, so a range is compared with itself, shifted by one digest.
    const continuesRun = (chunk: number, count: number) => {
      const [start, end] = [chunk * digestSize, (chunk + count) * digestSize];
      return digests.compare(digests, start - digestSize, end - digestSize, start, end) === 0;
    };
    for (let first = from; first < to;) {
      let next = first + 1;
      for (let step = 1; step > 0 && next < to;) {
        step = Math.min(step, to - next);
        if (continuesRun(next, step)) [next, step] = [next + step, step * 2];
        else step >>= 1;
      }
      const offset = this.offsetOf(first);
      const length = Math.min(this.size, this.offsetOf(next)) - offset;
      yield { digest: this.digest(first), first, count: next - first, offset, length };
      first = next;
    }
  }

  /** Returns the length of a chunk in bytes. */
  lengthOf(chunk: number): number {
    return Math.min(chunkSize, this.size - chunk * chunkSize);
  }

  offsetOf(chunk: number): number {
    return chunk * chunkSize;
  }

  /**
   * Returns the hex digests that identify an all-zero chunk on this disk. They cover both full-size chunks
   * and the last chunk, which may be shorter.
   */
  zeroDigests(backup: { zeros(length: number): readonly string[] }): ReadonlySet<string> {
    return new Set([0, this.count - 1].flatMap((chunk) => backup.zeros(this.lengthOf(chunk))));
  }

  /** Yields the digest and start offset of each chunk. */
  *places(): Generator<{ readonly digest: Buffer; readonly offset: number }> {
    for (let chunk = 0; chunk < this.count; chunk++)
      yield { digest: this.digest(chunk), offset: this.offsetOf(chunk) };
  }

  checksum(): string {
    return sha256(this.digests).toString('hex');
  }

  /** Serializes the index. `created` is in seconds since the epoch. */
  encode(created: number, uuid = randomBytes(16)): Buffer {
    const header = headerOf(fixedMagic, created, uuid, sha256(this.digests));
    header.writeBigUInt64LE(BigInt(this.size), headerOffsets.size);
    header.writeBigUInt64LE(BigInt(chunkSize), headerOffsets.chunkSize);
    return Buffer.concat([header, this.digests]);
  }

  /** Parses an index file. Throws RyokanError if the file is corrupt. */
  static decode(file: Buffer): FixedIndex {
    const body = bodyOf(file, fixedMagic);
    if (file.readBigUInt64LE(headerOffsets.chunkSize) !== BigInt(chunkSize)) throw corruptIndexError();
    return new FixedIndex(Number(file.readBigUInt64LE(headerOffsets.size)), body);
  }
}

export interface StreamChunk {
  readonly digest: Buffer;
  /** Length in bytes. */
  readonly length: number;
}

/** Append-only list of the chunks of a stream. */
export class DynamicIndex {
  /** Total size of the stream in bytes. */
  size = 0;
  /** The entries as they are stored. An object for each of a million chunks would take a second to create. */
  private readonly entries: GrowingBuffer;

  constructor(entries?: Buffer) {
    this.entries = new GrowingBuffer(entries);
  }

  get count(): number {
    return this.entries.length / dynamicEntrySize;
  }

  add(digest: Buffer, length: number): void {
    this.size += length;
    const entry = Buffer.alloc(dynamicEntrySize);
    entry.writeBigUInt64LE(BigInt(this.size));
    digest.copy(entry, 8);
    this.entries.append(entry);
  }

  digest(chunk: number): Buffer {
    return this.entries.bytes.subarray(chunk * dynamicEntrySize + 8, (chunk + 1) * dynamicEntrySize);
  }

  /** Returns the offset at which a chunk starts. For `count`, that is the size of the stream. */
  offsetOf(chunk: number): number {
    return chunk === 0 ? 0 : endOffsetAt(this.entries.bytes, (chunk - 1) * dynamicEntrySize);
  }

  *[Symbol.iterator](): IterableIterator<StreamChunk> {
    for (let chunk = 0; chunk < this.count; chunk++)
      yield { digest: this.digest(chunk), length: this.offsetOf(chunk + 1) - this.offsetOf(chunk) };
  }

  *places(): Generator<{ readonly digest: Buffer; readonly offset: number }> {
    for (let chunk = 0; chunk < this.count; chunk++)
      yield { digest: this.digest(chunk), offset: this.offsetOf(chunk) };
  }

  checksum(): string {
    return sha256(this.entries.bytes).toString('hex');
  }

  encode(created: number, uuid = randomBytes(16)): Buffer {
    const { bytes } = this.entries;
    return Buffer.concat([headerOf(dynamicMagic, created, uuid, sha256(bytes)), bytes]);
  }

  static decode(file: Buffer): DynamicIndex {
    const body = bodyOf(file, dynamicMagic);
    if (body.length % dynamicEntrySize !== 0) throw corruptIndexError();
    const index = new DynamicIndex(body);
    for (let position = 0; position < body.length; position += dynamicEntrySize) {
      const end = endOffsetAt(body, position);
      if (end <= index.size) throw corruptIndexError();
      index.size = end;
    }
    return index;
  }
}

const endOffsetAt = (entries: Buffer, position: number): number =>
  entries.readUInt32LE(position) + entries.readUInt32LE(position + 4) * 2 ** 32;

/** Returns the UUID of a fixed or dynamic index file, in hex. */
export const uuidOf = (file: Buffer): string =>
  file.subarray(headerOffsets.uuid, headerOffsets.uuid + 16).toString('hex');

/** Returns the checksum that an index file records, in hex. */
export const checksumInHeader = (file: Buffer): string =>
  file.toString('hex', headerOffsets.checksum, headerOffsets.checksum + digestSize);

/** Returns the disk size that a fixed index file records, or undefined if the file is too short. */
export const sizeInHeader = (file: Buffer): number | undefined =>
  file.length < headerSize ? undefined : Number(file.readBigUInt64LE(headerOffsets.size));

/**
 * Yields the chunk digests of a fixed or dynamic index file, for callers that only need to know which chunks
 * are in use. Consecutive equal chunks of a disk are yielded once.
 */
export function* digestsIn(file: Buffer): Generator<Buffer> {
  const isDynamic = file.subarray(0, 8).equals(dynamicMagic);
  if (isDynamic) for (const { digest } of DynamicIndex.decode(file)) yield digest;
  else for (const { digest } of FixedIndex.decode(file).runs()) yield digest;
}

/** Throws if an index file is truncated, or does not match the checksum in its header. */
export function assertIntactIndex(file: Buffer): void {
  if (file.subarray(0, 8).equals(dynamicMagic)) DynamicIndex.decode(file);
  else FixedIndex.decode(file);
}

/** Calls `visit` with the position of each digest in an index file. Unlike `digestsIn`, it creates no objects. */
export function forEachDigestAt(file: Buffer, visit: (position: number) => void): void {
  const isDynamic = file.subarray(0, 8).equals(dynamicMagic);
  const { count } = isDynamic ? DynamicIndex.decode(file) : FixedIndex.decode(file);
  const entrySize = isDynamic ? dynamicEntrySize : digestSize;
  for (let chunk = 1; chunk <= count; chunk++) visit(headerSize + chunk * entrySize - digestSize);
}

/** Returns each digest of the index files once, in hex. */
export function uniqueDigests(...files: readonly Buffer[]): string[] {
  const found = new Set<string>();
  for (const file of files) for (const digest of digestsIn(file)) found.add(digest.toString('hex'));
  return [...found];
}

export const sha256 = (data: Buffer): Buffer => createHash('sha256').update(data).digest();

const zeroDigestCache = new Map<string, Buffer>();

/** Returns the digest of an all-zero chunk of `length` bytes under the given key. */
export function zerosDigest(length: number, key?: DataKey): Buffer {
  const name = `${length} ${key?.fingerprint ?? ''}`;
  const known = zeroDigestCache.get(name) ?? hashZeros(length, key);
  zeroDigestCache.set(name, known);
  return known;
}

/** Hashes one small buffer repeatedly, because allocating the whole chunk would take longer than hashing it. */
function hashZeros(length: number, key: DataKey | undefined): Buffer {
  const [hash, zeros] = [createHash('sha256'), Buffer.alloc(64 * 1024)];
  for (let left = length; left > 0; left -= zeros.length) hash.update(zeros.subarray(0, left));
  return (key ? hash.update(key.idKey) : hash).digest();
}

function headerOf(magic: Buffer, created: number, uuid: Buffer, checksum: Buffer): Buffer {
  const header = Buffer.alloc(headerSize);
  magic.copy(header);
  uuid.copy(header, headerOffsets.uuid);
  header.writeBigInt64LE(BigInt(created), headerOffsets.created);
  checksum.copy(header, headerOffsets.checksum);
  return header;
}

function bodyOf(file: Buffer, magic: Buffer): Buffer {
  if (file.length < headerSize || !file.subarray(0, 8).equals(magic)) throw corruptIndexError();
  const body = file.subarray(headerSize);
  if (!sha256(body).equals(file.subarray(headerOffsets.checksum, headerOffsets.checksum + digestSize)))
    throw corruptIndexError();
  return body;
}

const corruptIndexError = () =>
  new DamageError(msg`[backup.indexDamaged] the backup's index is damaged. Restore another backup`);
