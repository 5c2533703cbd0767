/** Reads archives written by GNU tar with `--format=posix`, including sparse files. */
import type { ByteReader } from '../../../util/byte-reader.ts';
import type { DataRange, FileEntry, FileType } from './file-entry.ts';

const block = 512;
/** Maximum size of a file's extended header, which includes its attributes. */
const maxHeaderBytes = 16 * 1024 ** 2;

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
};

export interface TarMember {
  readonly entry: FileEntry;
  /** Data ranges of the file, in order. */
  readonly ranges: readonly DataRange[];
  /** Concatenated data of all ranges. Data that the consumer does not read is skipped. */
  readonly data: AsyncIterable<Buffer>;
}

export async function* readTar(bytes: ByteReader): AsyncGenerator<TarMember> {
  let records = new Map<string, Buffer>();
  for (;;) {
    const header = await bytes.read(block);
    // A tar archive ends with two blocks of zeros.
    if (header.length < block || header.every((byte) => byte === 0)) return;
    const kind = header.toString('latin1', 156, 157);
    const size = numberIn(header, 124, 12);
    if (kind === 'x' || kind === 'g') {
      if (size > maxHeaderBytes) throw new Error('a header is too long');
      const found = recordsIn(await readExactly(bytes, size));
      if (kind === 'x') records = found;
      await skip(bytes, padding(size));
      continue;
    }
    const type = types[kind];
    if (type === undefined) throw new Error(`a file has the unknown type '${kind}'`);
    const end = bytes.position + memberSize(records, size);
    const { entry, ranges } = await describe(bytes, header, type, records, end - bytes.position);
    yield { entry, ranges, data: bytes.pieces(end - bytes.position) };
    await skip(bytes, end - bytes.position);
    await skip(bytes, padding(end));
    records = new Map();
  }
}

const memberSize = (records: ReadonlyMap<string, Buffer>, size: number): number =>
  Number(records.get('size')?.toString() ?? size);

async function describe(
  bytes: ByteReader,
  header: Buffer,
  type: FileType,
  records: ReadonlyMap<string, Buffer>,
  stored: number,
): Promise<Pick<TarMember, 'entry' | 'ranges'>> {
  const text = (key: string) => records.get(key)?.toString('utf8');
  const number = (key: string, place: number, length: number) =>
    Number(text(key) ?? numberIn(header, place, length));
  const prefix = textIn(header, 345, 155);
  const short = `${prefix === '' ? '' : `${prefix}/`}${textIn(header, 0, 100)}`;
  const isSparse = text('GNU.sparse.major') === '1';
  const ranges = isSparse ? await readMap(bytes) : stored > 0 ? [{ offset: 0, length: stored }] : [];
  const [acl, defaultAcl] = [text('SCHILY.acl.access'), text('SCHILY.acl.default')];
  const entry: FileEntry = {
    path: plainPath(text('GNU.sparse.name') ?? text('path') ?? short),
    type,
    mode: numberIn(header, 100, 8) & 0o7777,
    uid: number('uid', 108, 8),
    gid: number('gid', 116, 8),
    time: timeOf(text('mtime') ?? String(numberIn(header, 136, 12))),
    size: type !== 'file' ? 0 : isSparse ? Number(text('GNU.sparse.realsize')) : stored,
    link: linkOf(type, text('linkpath') ?? textIn(header, 157, 100)),
    device: { major: numberIn(header, 329, 8), minor: numberIn(header, 337, 8) },
    xattrs: xattrsIn(records),
    ...(acl === undefined ? {} : { acl }),
    ...(defaultAcl === undefined ? {} : { defaultAcl }),
  };
  return { entry, ranges };
}

const linkOf = (type: FileType, link: string): string => (type === 'hardlink' ? plainPath(link) : link);

const plainPath = (path: string): string =>
  path
    .split('/')
    .filter((part) => part !== '' && part !== '.')
    .join('/');

function xattrsIn(records: ReadonlyMap<string, Buffer>): Map<string, Buffer> {
  const prefix = 'SCHILY.xattr.';
  return new Map(
    [...records].flatMap(([key, value]) =>
      key.startsWith(prefix) ? [[key.slice(prefix.length), value] as const] : [],
    ),
  );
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
    text += (await readExactly(bytes, block)).toString('latin1');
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
 * Parses pax records such as `27 mtime=1700000000.123456`, each ending in a newline. The length covers the
 * entire record. Values may contain arbitrary bytes.
 */
function recordsIn(data: Buffer): Map<string, Buffer> {
  const found = new Map<string, Buffer>();
  for (let place = 0; place < data.length; ) {
    const space = data.indexOf(0x20, place);
    const length = Number(data.toString('latin1', place, space));
    const equals = data.indexOf(0x3d, space);
    if (space < 0 || equals < 0 || !(length > 0)) throw new Error('a header is damaged');
    found.set(data.toString('utf8', space + 1, equals), data.subarray(equals + 1, place + length - 1));
    place += length;
  }
  return found;
}

/**
 * Parses a pax timestamp. Nanoseconds are never negative, so `-1.25` becomes -2 seconds plus 0.75 seconds.
 */
export function timeOf(text: string): FileEntry['time'] {
  const [, sign = '', whole = '0', part = ''] = /^(-?)(\d+)(?:\.(\d+))?/.exec(text) ?? [];
  const nanoseconds = Number(part.padEnd(9, '0').slice(0, 9));
  if (sign === '') return { seconds: Number(whole), nanoseconds };
  return nanoseconds === 0
    ? { seconds: -Number(whole), nanoseconds }
    : { seconds: -Number(whole) - 1, nanoseconds: 1_000_000_000 - nanoseconds };
}

const textIn = (header: Buffer, place: number, length: number): string => {
  const field = header.subarray(place, place + length);
  const end = field.indexOf(0);
  return field.toString('utf8', 0, end < 0 ? length : end);
};

/** Parses a numeric header field, which is octal, or base-256 if the top bit of the first byte is set. */
function numberIn(header: Buffer, place: number, length: number): number {
  const first = header[place] ?? 0;
  if (!(first & 0x80)) return Number.parseInt(textIn(header, place, length).trim() || '0', 8);
  let value = first & 0x7f;
  for (let byte = 1; byte < length; byte++) value = value * 256 + (header[place + byte] ?? 0);
  return value;
}

const padding = (length: number): number => (block - (length % block)) % block;

async function readExactly(bytes: ByteReader, length: number): Promise<Buffer> {
  const data = await bytes.read(length);
  if (data.length < length) throw new Error('the archive ends too early');
  return data;
}

async function skip(bytes: ByteReader, length: number): Promise<void> {
  let skipped = 0;
  for await (const piece of bytes.pieces(length)) skipped += piece.length;
  if (skipped < length) throw new Error('the archive ends too early');
}
