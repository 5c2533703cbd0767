/** Reads archives written by GNU tar with `--format=posix`, including sparse files. */
import type { ByteReader } from '../../../util/byte-reader.ts';
import {
  decodePaxRecords,
  decodePaxTime,
  decodeTarHeader,
  isTarEndBlock,
  type TarHeader,
  tarBlockBytes,
  tarPaddingBytes,
} from '../../../util/tar.ts';
import type { DataRange, FileEntry, FileType } from './file-entry.ts';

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
  /**
   * Yields the next `length` bytes of the concatenated ranges, or fewer if the archive is truncated. Data that
   * the consumer does not read is skipped.
   */
  readonly data: (length: number) => AsyncIterable<Buffer>;
}

const truncated = () => new Error('the archive ends too early');

export async function* readTar(bytes: ByteReader): AsyncGenerator<TarMember> {
  let records = new Map<string, Buffer>();
  for (;;) {
    const block = await bytes.read(tarBlockBytes);
    if (block.length < tarBlockBytes || isTarEndBlock(block)) return;
    const header = decodeTarHeader(block);
    if (header.type === 'x' || header.type === 'g') {
      if (header.size > maxHeaderBytes) throw new Error('a header is too long');
      const found = decodePaxRecords(await bytes.readExactly(header.size, truncated));
      if (!found) throw new Error('a header is damaged');
      if (header.type === 'x') records = found;
      await bytes.skip(tarPaddingBytes(header.size), truncated);
      continue;
    }
    const type = types[header.type];
    if (type === undefined) throw new Error(`a file has the unknown type '${header.type}'`);
    const end = bytes.position + memberSize(records, header.size);
    if (Number.isNaN(end)) throw new Error('a header is damaged');
    const { entry, ranges } = await describe(bytes, header, type, records, end - bytes.position);
    yield { entry, ranges, data: (length) => bytes.pieces(Math.min(length, end - bytes.position)) };
    await bytes.skip(end - bytes.position + tarPaddingBytes(end), truncated);
    records = new Map();
  }
}

const memberSize = (records: ReadonlyMap<string, Buffer>, size: number): number =>
  Number(records.get('size')?.toString() ?? size);

async function describe(
  bytes: ByteReader,
  header: TarHeader,
  type: FileType,
  records: ReadonlyMap<string, Buffer>,
  stored: number,
): Promise<Pick<TarMember, 'entry' | 'ranges'>> {
  const text = (key: string) => records.get(key)?.toString('utf8');
  const isSparse = text('GNU.sparse.major') === '1';
  const ranges = isSparse ? await readMap(bytes) : stored > 0 ? [{ offset: 0, length: stored }] : [];
  const [acl, defaultAcl] = [text('SCHILY.acl.access'), text('SCHILY.acl.default')];
  const entry: FileEntry = {
    path: plainPath(text('GNU.sparse.name') ?? text('path') ?? header.name),
    type,
    mode: header.mode & 0o7777,
    uid: Number(text('uid') ?? header.uid),
    gid: Number(text('gid') ?? header.gid),
    time: decodePaxTime(text('mtime') ?? String(header.mtime)),
    size: type !== 'file' ? 0 : isSparse ? Number(text('GNU.sparse.realsize')) : stored,
    link: linkOf(type, text('linkpath') ?? header.link),
    device: { major: header.deviceMajor, minor: header.deviceMinor },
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
