/** Writes tar archives in a format that GNU tar can read, including attributes and sparse files. */
import type { DataRange, FileEntry, FileType } from './file-entry.ts';

const block = 512;
const kinds: Readonly<Record<FileType, string>> = {
  file: '0',
  hardlink: '1',
  symlink: '2',
  character: '3',
  block: '4',
  folder: '5',
  fifo: '6',
};

/**
 * Returns the headers that precede a file's data. `ranges` lists the data ranges. A file without holes has a
 * single range.
 */
export function tarHeader(entry: FileEntry, ranges: readonly DataRange[]): Buffer {
  const { path, type, time, size, link, uid, gid } = entry;
  const stored = ranges.reduce((sum, { length }) => sum + length, 0);
  const isSparse = type === 'file' && stored < size;
  const last = ranges.at(-1);
  const end = last && last.offset + last.length === size ? [] : [{ offset: size, length: 0 }];
  const map = isSparse ? mapOf([...ranges, ...end]) : Buffer.alloc(0);
  const name = `./${path}${type === 'folder' && path !== '' ? '/' : ''}`;
  const target = type === 'hardlink' ? `./${link}` : link;
  const records: [string, string | Buffer][] = [
    ['path', name],
    ['mtime', `${time.seconds < 0 ? decimal(time) : `${time.seconds}.${padNanoseconds(time.nanoseconds)}`}`],
    ['uid', String(uid)],
    ['gid', String(gid)],
    ['size', String(map.length + stored)],
  ];
  if (target !== '') records.push(['linkpath', target]);
  if (entry.acl !== undefined) records.push(['SCHILY.acl.access', entry.acl]);
  if (entry.defaultAcl !== undefined) records.push(['SCHILY.acl.default', entry.defaultAcl]);
  for (const [key, value] of entry.xattrs) records.push([`SCHILY.xattr.${key}`, value]);
  if (isSparse)
    records.push(
      ['GNU.sparse.major', '1'],
      ['GNU.sparse.minor', '0'],
      ['GNU.sparse.name', name],
      ['GNU.sparse.realsize', String(size)],
    );
  const extended = Buffer.concat(records.map(([key, value]) => recordOf(key, value)));
  return Buffer.concat([
    plainHeader('x', extended.length, {}),
    padded(extended),
    plainHeader(kinds[type], Math.min(map.length + stored, 0o77777777777), entry),
    map,
  ]);
}

export const tarPadding = (length: number): Buffer => Buffer.alloc((block - (length % block)) % block);
export const tarEnd = Buffer.alloc(2 * block);

const padded = (data: Buffer): Buffer => Buffer.concat([data, tarPadding(data.length)]);
const padNanoseconds = (nanoseconds: number): string => String(nanoseconds).padStart(9, '0');

/** Formats a timestamp before 1970 as a signed decimal, such as `-1.25`. */
function decimal({ seconds, nanoseconds }: FileEntry['time']): string {
  if (nanoseconds === 0) return String(seconds);
  return `-${-seconds - 1}.${padNanoseconds(1_000_000_000 - nanoseconds)}`;
}

/** Encodes a sparse map. If the file ends in a hole, `ranges` must end with an empty range. */
function mapOf(ranges: readonly DataRange[]): Buffer {
  const numbers = [ranges.length, ...ranges.flatMap(({ offset, length }) => [offset, length])];
  return padded(Buffer.from(numbers.map((number) => `${number}\n`).join('')));
}

function recordOf(key: string, value: string | Buffer): Buffer {
  const content = Buffer.concat([Buffer.from(` ${key}=`), Buffer.from(value), Buffer.from('\n')]);
  let length = content.length + 1;
  while (String(length).length + content.length !== length) length = String(length).length + content.length;
  return Buffer.concat([Buffer.from(String(length)), content]);
}

function plainHeader(
  kind: string,
  size: number,
  { mode = 0o644, device }: Partial<Pick<FileEntry, 'mode' | 'device'>>,
): Buffer {
  const header = Buffer.alloc(block);
  const octal = (value: number, place: number, length: number) =>
    header.write(value.toString(8).padStart(length - 1, '0'), place, 'latin1');
  // The real name is in the extended header.
  header.write('./file', 0, 'latin1');
  octal(mode, 100, 8);
  octal(0, 108, 8);
  octal(0, 116, 8);
  octal(size, 124, 12);
  octal(0, 136, 12);
  header.write(kind, 156, 'latin1');
  header.write('ustar\x0000', 257, 'latin1');
  octal(Math.min(device?.major ?? 0, 0o7777777), 329, 8);
  octal(Math.min(device?.minor ?? 0, 0o7777777), 337, 8);
  header.write('        ', 148, 'latin1');
  const sum = header.reduce((total, byte) => total + byte, 0);
  header.write(`${sum.toString(8).padStart(6, '0')}\0 `, 148, 'latin1');
  return header;
}
