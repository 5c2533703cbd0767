/**
 * Finds the unwritten extents of files on XFS: space that was preallocated with fallocate(2) and reads as zeros.
 * GRUB ignores that state and returns whatever the blocks held before. The structures are described in "XFS
 * Algorithms & Data Structures". The guest controls them, so every loop is bounded.
 */
import type { FileHandle } from 'node:fs/promises';
import { decodeName } from '../../../util/file-name.ts';
import type { Slice } from './sliced-disk.ts';

/** Maps `length` bytes at `offset` in a file to `start` in the image. */
interface Extent extends Slice {
  readonly start: number;
  readonly isUnwritten: boolean;
}

const [inlineFormat, treeFormat] = [1, 3];
const extentBytes = 16;
const maxExtents = 2 ** 22;
const maxDirectoryBytes = 1024 ** 3;
/** The hash index of a directory is stored from this offset on. */
const directoryIndexOffset = 32 * 1024 ** 3;
const maxSymlinks = 40;

const uint64 = (bytes: Buffer, offset: number): number => Number(bytes.readBigUInt64BE(offset));

export class XfsImage {
  private readonly directories = new Map<number, ReadonlyMap<string, number>>();
  private readonly blockBytes: number;
  /** Version 5 has longer headers, with checksums. */
  private readonly isV5: boolean;

  private constructor(
    private readonly image: FileHandle,
    private readonly superblock: Buffer,
    private readonly signal: AbortSignal,
  ) {
    this.blockBytes = superblock.readUInt32BE(4);
    this.isV5 = (superblock.readUInt16BE(100) & 0xf) === 5;
  }

  /** Returns undefined if the image has another file system. */
  static async open(image: FileHandle, signal: AbortSignal): Promise<XfsImage | undefined> {
    const { buffer } = await image.read(Buffer.alloc(512), 0, 512, 0);
    return buffer.toString('latin1', 0, 4) === 'XFSB' ? new XfsImage(image, buffer, signal) : undefined;
  }

  /** Returns the byte ranges of a file that must read as zeros. They may extend past its end. */
  async unwrittenRanges(path: string): Promise<Slice[]> {
    const extents = await this.extentsOf(await this.inode(await this.resolve(path)));
    return extents.filter(({ isUnwritten }) => isUnwritten);
  }

  /** Returns the names in a directory, which may include `.` and `..`. */
  async namesIn(path: string): Promise<string[]> {
    return [...(await this.entriesOf(await this.resolve(path))).keys()];
  }

  /** Returns the number of the inode at `path`. Follows symbolic links, as GRUB does. */
  private async resolve(path: string): Promise<number> {
    const root = uint64(this.superblock, 56);
    const names = path.split('/');
    let current = root;
    for (let symlinks = 0; names.length > 0;) {
      const name = names.shift();
      if (!name || name === '.') continue;
      const number = (await this.entriesOf(current)).get(name);
      if (number === undefined) throw new Error('a directory entry is missing');
      const inode = await this.inode(number);
      if (inode.readUInt16BE(2) >> 12 !== 0xa) current = number;
      else if (++symlinks > maxSymlinks) throw new Error('too many symbolic links');
      else {
        const target = await this.linkTarget(inode);
        if (target.startsWith('/')) current = root;
        names.unshift(...target.split('/'));
      }
    }
    return current;
  }

  private async linkTarget(inode: Buffer): Promise<string> {
    const [first] = await this.extentsOf(inode);
    const size = uint64(inode, 56);
    return decodeName(
      first ? await this.read(first.start + (this.isV5 ? 56 : 0), size) : dataFork(inode).subarray(0, size),
    );
  }

  private async entriesOf(number: number): Promise<ReadonlyMap<string, number>> {
    const cached = this.directories.get(number);
    if (cached) return cached;
    const { superblock, isV5 } = this;
    const hasTypes = isV5 ? superblock.readUInt32BE(216) & 1 : superblock.readUInt32BE(200) & 0x200;
    const typeBytes = hasTypes ? 1 : 0;
    const inode = await this.inode(number);
    const entries = new Map(inode[5] === inlineFormat ? inlineEntries(dataFork(inode), typeBytes) : []);
    const directoryBlockBytes = this.blockBytes * 2 ** superblock.readUInt8(192);
    const extents = (await this.extentsOf(inode)).filter(({ offset }) => offset < directoryIndexOffset);
    if (extents.reduce((sum, { length }) => sum + length, 0) > maxDirectoryBytes)
      throw new Error('a directory is too large');
    // A directory block can consist of several file system blocks, in different extents.
    let block = Buffer.alloc(0);
    for (const { start, length } of extents)
      for (let done = 0; done < length; done += this.blockBytes) {
        block = Buffer.concat([block, await this.read(start + done, this.blockBytes)]);
        if (block.length < directoryBlockBytes) continue;
        for (const [name, child] of blockEntries(block, isV5 ? 64 : 16, typeBytes)) entries.set(name, child);
        block = Buffer.alloc(0);
      }
    this.directories.set(number, entries);
    return entries;
  }

  private async extentsOf(inode: Buffer): Promise<Extent[]> {
    if (inode[5] === inlineFormat) return [];
    const hasWideCount = inode[4] === 3 && (inode.readUInt32BE(124) & 0x10) !== 0;
    const count = hasWideCount ? uint64(inode, 24) : inode.readUInt32BE(76);
    if (count > maxExtents) throw new Error('a file has too many extents');
    const fork = dataFork(inode);
    if (inode[5] !== treeFormat) return this.parseExtents(fork, count);
    // Descend to the first leaf of the B+tree, then follow the right siblings.
    const headerBytes = this.isV5 ? 72 : 24;
    const firstChild = (node: Buffer, header: number) =>
      uint64(node, header + Math.floor((node.length - header) / extentBytes) * 8);
    const readBlock = (block: number) => this.read(this.offsetOf(block), this.blockBytes);
    let next = firstChild(fork, 4);
    for (let level = fork.readUInt16BE(0); level > 1; level--)
      next = firstChild(await readBlock(next), headerBytes);
    const extents: Extent[] = [];
    while (extents.length < count) {
      const leaf = await readBlock(next);
      const records = leaf.readUInt16BE(6);
      if (!/^BMA[P3]/.test(leaf.toString('latin1', 0, 4)) || records === 0)
        throw new Error('an extent tree is damaged');
      extents.push(...this.parseExtents(leaf.subarray(headerBytes), records));
      next = uint64(leaf, 16);
    }
    return extents;
  }

  /** A record has 1 bit for the state, 54 for the file offset, 52 for the start block and 21 for the length. */
  private parseExtents(records: Buffer, count: number): Extent[] {
    return Array.from({ length: count }, (_, index) => {
      const high = records.readBigUInt64BE(index * extentBytes);
      const bits = (high << 64n) | records.readBigUInt64BE(index * extentBytes + 8);
      const field = (shift: bigint, width: number) => Number(BigInt.asUintN(width, bits >> shift));
      return {
        isUnwritten: field(127n, 1) === 1,
        offset: field(73n, 54) * this.blockBytes,
        start: this.offsetOf(field(21n, 52)),
        length: field(0n, 21) * this.blockBytes,
      };
    });
  }

  private async inode(number: number): Promise<Buffer> {
    const [bytes, perBlock] = [this.superblock.readUInt16BE(104), this.superblock.readUInt16BE(106)];
    const inode = await this.read(
      this.offsetOf(Math.floor(number / perBlock)) + (number % perBlock) * bytes,
      bytes,
    );
    if (inode.toString('latin1', 0, 2) !== 'IN') throw new Error('an inode is damaged');
    return inode;
  }

  /** The upper bits of a block number select the allocation group. */
  private offsetOf(block: number): number {
    const [groupBlocks, groupSpan] = [this.superblock.readUInt32BE(84), 2 ** this.superblock.readUInt8(124)];
    return (Math.floor(block / groupSpan) * groupBlocks + (block % groupSpan)) * this.blockBytes;
  }

  private async read(offset: number, length: number): Promise<Buffer> {
    this.signal.throwIfAborted();
    if (!Number.isSafeInteger(offset) || length > 65_536) throw new Error('the metadata is damaged');
    const { buffer, bytesRead } = await this.image.read(Buffer.alloc(length), 0, length, offset);
    if (bytesRead < length) throw new Error('the metadata is outside the file system');
    return buffer;
  }
}

/** Returns the part of an inode between its core and its extended attributes. */
function dataFork(inode: Buffer): Buffer {
  const [start, attributes] = [inode[4] === 3 ? 176 : 100, inode.readUInt8(82) * 8];
  return inode.subarray(start, attributes > 0 ? start + attributes : undefined);
}

/** Yields the names and inode numbers of a directory that is stored in its inode. */
function* inlineEntries(fork: Buffer, typeBytes: number): Generator<[string, number]> {
  const width = fork.readUInt8(1) > 0 ? 8 : 4;
  const numberAt = (offset: number) => (width === 8 ? uint64(fork, offset) : fork.readUInt32BE(offset));
  yield ['..', numberAt(2)];
  for (let left = fork.readUInt8(0), offset = 2 + width; left > 0; left--) {
    const end = offset + 3 + fork.readUInt8(offset);
    yield [decodeName(fork.subarray(offset + 3, end)), numberAt(end + typeBytes)];
    offset = end + typeBytes + width;
  }
}

function* blockEntries(block: Buffer, headerBytes: number, typeBytes: number): Generator<[string, number]> {
  // A directory of one block has its hash index at the end of that block.
  const hasIndex = /^XD(?:2B|B3)/.test(block.toString('latin1', 0, 4));
  const end = block.length - (hasIndex ? 8 + 8 * block.readUInt32BE(block.length - 8) : 0);
  for (let offset = headerBytes; offset < end;) {
    if (block.readUInt16BE(offset) === 0xffff) {
      offset += Math.max(8, block.readUInt16BE(offset + 2));
      continue;
    }
    const length = block.readUInt8(offset + 8);
    yield [decodeName(block.subarray(offset + 9, offset + 9 + length)), uint64(block, offset)];
    offset += Math.ceil((11 + length + typeBytes) / 8) * 8;
  }
}
