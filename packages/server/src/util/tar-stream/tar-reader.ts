/** Reads archives written by GNU tar in the POSIX or GNU format, including sparse files. */
import type { ByteReader } from '../byte-reader.ts';
import { decodeName } from '../file-name.ts';
import {
  decodePaxRecords,
  decodePaxTime,
  decodeTarHeader,
  decodeTarNumber,
  isTarEndBlock,
  type TarHeader,
  tarBlockBytes,
  tarChecksum,
  tarPaddingBytes,
} from '../tar.ts';
import type { DataRange, FileEntry, FileType } from './file-entry.ts';
import { xattrNameOf } from './xattr-name.ts';

/** Maximum size of a file's extended header, which includes its attributes. */
const maxHeaderBytes = 16 * 1024 ** 2;

/** Maximum number of data ranges in a sparse file, which bounds the memory that a damaged map can take. */
const maxRanges = 20_000_000;

const types: Readonly<Record<string, FileType>> = {
  '0': 'file',
  '\0': 'file',
  '1': 'hardlink',
  '2': 'symlink',
  '3': 'character',
  '4': 'block',
  '5': 'folder',
  '6': 'fifo',
  '7': 'file',
  S: 'file',
};

export interface TarMember {
  readonly entry: FileEntry;
  /** Data ranges of the file, in order. */
  readonly ranges: readonly DataRange[];
  /**
   * Yields the next `length` bytes of the concatenated ranges, or fewer if the archive is truncated. Data that
   * the consumer does not read is skipped.
   */
  readonly data: (length: number) => AsyncIterable<Buffer>;
}

export interface LocatedMember extends TarMember {
  /** The bytes of the archive that belong to the member, including its extended headers and padding. */
  readonly start: number;
  readonly end: number;
}

const truncated = () => new Error('the archive ends too early');

const damagedHeader = () => new Error('a header is damaged');

/** The pax keywords that correspond to the long name and long link entries of the GNU format. */
const longNameKeywords: Readonly<Record<string, string>> = { L: 'path', K: 'linkpath' };

/**
 * `verifiesChecksums` is for archives that come from a storage instead of directly from tar. The source of `bytes` must
 * not reuse its buffers.
 */
export async function* readTar(bytes: ByteReader, verifiesChecksums = false): AsyncGenerator<LocatedMember> {
  let start = bytes.position;
  let records = new Map<string, Buffer>();
  for (;;) {
    const block = bytes.readIfBuffered(tarBlockBytes) ?? (await bytes.readExactly(tarBlockBytes, truncated));
    if (isTarEndBlock(block)) {
      // A single block of zeros is a header that was overwritten.
      if (!isTarEndBlock(await bytes.read(tarBlockBytes))) throw damagedHeader();
      return;
    }
    const header = decodeTarHeader(block);
    if (verifiesChecksums && header.checksum !== tarChecksum(block)) throw damagedHeader();
    if ('xgLK'.includes(header.type)) {
      if (!(header.size >= 0 && header.size <= maxHeaderBytes)) throw new Error('a header is too long');
      const length = header.size + tarPaddingBytes(header.size);
      const body = bytes.readIfBuffered(length) ?? (await bytes.readExactly(length, truncated));
      const added = extendedRecords(header.type, body.subarray(0, header.size));
      if (records.size === 0) records = added;
      else for (const [key, value] of added) records.set(key, value);
      continue;
    }
    const type = types[header.type];
    if (type === undefined) throw new Error(`a file has the unknown type '${header.type}'`);
    const gnuSparse = header.type === 'S' ? await readGnuMap(bytes, block) : undefined;
    const end = bytes.position + memberSize(records, header.size);
    if (!(end >= bytes.position)) throw damagedHeader();
    const { size, ranges } = gnuSparse ?? (await readLayout(bytes, records, end - bytes.position));
    if (!fits({ size, ranges }, end - bytes.position)) throw damagedHeader();
    const entry = describe(header, type, records, size);
    const data = (length: number) => bytes.pieces(Math.min(length, end - bytes.position));
    const next = end + tarPaddingBytes(end);
    yield { entry, ranges, data, start, end: next };
    await bytes.skip(next - bytes.position, truncated);
    start = next;
    records.clear();
  }
}

/** Returns the records that apply to the next file. */
function extendedRecords(type: string, body: Buffer): Map<string, Buffer> {
  const keyword = longNameKeywords[type];
  if (keyword) return new Map([[keyword, body.at(-1) === 0 ? body.subarray(0, -1) : body]]);
  const records = decodePaxRecords(body);
  if (!records) throw damagedHeader();
  return type === 'x' ? records : new Map();
}

/** The size of a file, including holes, and its data ranges. */
interface Layout {
  readonly size: number;
  readonly ranges: readonly DataRange[];
}

async function readLayout(
  bytes: ByteReader,
  records: ReadonlyMap<string, Buffer>,
  stored: number,
): Promise<Layout> {
  if (records.has('GNU.sparse.size')) throw new Error('a sparse file has an obsolete format');
  if (records.get('GNU.sparse.major')?.toString() === '1')
    return { size: Number(records.get('GNU.sparse.realsize')?.toString()), ranges: await readMap(bytes) };
  return { size: stored, ranges: stored > 0 ? [{ offset: 0, length: stored }] : [] };
}

/** Returns true if the ranges are in order, are inside the file, and add up to `stored` bytes. */
function fits({ size, ranges }: Layout, stored: number): boolean {
  let [end, sum] = [0, 0];
  for (const { offset, length } of ranges) {
    if (!(offset >= end)) return false;
    [end, sum] = [offset + length, sum + length];
  }
  return end <= size && sum === stored;
}

const memberSize = (records: ReadonlyMap<string, Buffer>, size: number): number =>
  Number(records.get('size')?.toString() ?? size);

function describe(
  header: TarHeader,
  type: FileType,
  records: ReadonlyMap<string, Buffer>,
  size: number,
): FileEntry {
  const text = (key: string) => {
    const value = records.get(key);
    return value && decodeName(value);
  };
  return {
    path: plainPath(text('GNU.sparse.name') ?? text('path') ?? header.name),
    type,
    mode: header.mode & 0o7777,
    uid: Number(text('uid') ?? header.uid),
    gid: Number(text('gid') ?? header.gid),
    time: decodePaxTime(text('mtime') ?? String(header.mtime)),
    size: type === 'file' ? size : 0,
    link: linkOf(type, text('linkpath') ?? header.link),
    device: { major: header.deviceMajor, minor: header.deviceMinor },
    xattrs: xattrsIn(records),
    acl: text('SCHILY.acl.access'),
    defaultAcl: text('SCHILY.acl.default'),
  };
}

const linkOf = (type: FileType, link: string): string => (type === 'hardlink' ? plainPath(link) : link);

/** Removes empty and `.` components. */
function plainPath(path: string): string {
  if (path.startsWith('./') && !path.endsWith('/') && !path.includes('/.') && !path.includes('//'))
    return path.slice(2);
  return path
    .split('/')
    .filter((part) => part !== '' && part !== '.')
    .join('/');
}

function xattrsIn(records: ReadonlyMap<string, Buffer>): Map<string, Buffer> {
  const prefix = 'SCHILY.xattr.';
  const xattrs = new Map<string, Buffer>();
  for (const [key, value] of records)
    if (key.startsWith(prefix)) xattrs.set(xattrNameOf(key.slice(prefix.length)), Buffer.from(value));
  return xattrs;
}

/**
 * Reads a sparse map: the number of ranges, then the offset and length of each range. There is one number per
 * line, and the map is padded to whole blocks.
 */
async function readMap(bytes: ByteReader): Promise<DataRange[]> {
  const numbers: number[] = [];
  let text = '';
  const isWhole = () => numbers.length > 0 && numbers.length > 2 * (numbers[0] as number);
  while (!isWhole()) {
    if (text.length > tarBlockBytes || Number.isNaN(numbers[0]) || numbers.length > 2 * maxRanges)
      throw damagedHeader();
    text += (await bytes.readExactly(tarBlockBytes, truncated)).toString('latin1');
    for (let end = text.indexOf('\n'); end >= 0 && !isWhole(); end = text.indexOf('\n')) {
      numbers.push(Number(text.slice(0, end)));
      text = text.slice(end + 1);
    }
  }
  const ranges: DataRange[] = [];
  for (let place = 1; place < numbers.length; place += 2)
    ranges.push({ offset: numbers[place] as number, length: numbers[place + 1] as number });
  return ranges.filter(({ length }) => length > 0);
}

/**
 * Reads the sparse map of the GNU format. The header has four slots of 24 bytes and each extension block has
 * 21. The byte after the slots is set if another extension block follows.
 */
async function readGnuMap(bytes: ByteReader, header: Buffer): Promise<Layout> {
  const ranges: DataRange[] = [];
  const number = (block: Buffer, offset: number) => decodeTarNumber(block.subarray(offset, offset + 12));
  for (let [block, start, end] = [header, 386, 482]; ranges.length <= maxRanges; [start, end] = [0, 504]) {
    for (let slot = start; slot < end; slot += 24) {
      const length = number(block, slot + 12);
      if (length !== 0) ranges.push({ offset: number(block, slot), length });
    }
    if (block[end] === 0) return { size: number(header, 483), ranges };
    block = await bytes.readExactly(tarBlockBytes, truncated);
  }
  throw damagedHeader();
}
