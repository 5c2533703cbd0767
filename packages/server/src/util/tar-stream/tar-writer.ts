/** Writes tar archives in a format that GNU tar can read, including attributes and sparse files. */
import { encodePaxRecords, encodePaxTime, encodeTarHeader, type PaxRecord, tarPadding } from '../tar.ts';
import type { DataRange, FileEntry, FileType } from './file-entry.ts';
import { xattrKeywordOf } from './xattr-name.ts';

/** The real name is in the extended header. */
const placeholderName = './file';
const kinds: Readonly<Record<FileType, string>> = {
  file: '0',
  hardlink: '1',
  symlink: '2',
  character: '3',
  block: '4',
  folder: '5',
  fifo: '6',
};

const noMap = Buffer.alloc(0);

/**
 * Returns the headers that precede a file's data. `ranges` lists the data ranges. A file without holes has a
 * single range. `forBusybox` repeats the owner and time in the ustar header, because BusyBox ignores their pax records.
 */
export function tarHeader(entry: FileEntry, ranges: readonly DataRange[], forBusybox = false): Buffer {
  const { path, type, time, size, link, uid, gid } = entry;
  const stored = ranges.reduce((sum, { length }) => sum + length, 0);
  const isSparse = type === 'file' && stored < size;
  const last = ranges.at(-1);
  const end = last && last.offset + last.length === size ? [] : [{ offset: size, length: 0 }];
  const map = isSparse ? mapOf([...ranges, ...end]) : noMap;
  const name = `./${path}${type === 'folder' && path !== '' ? '/' : ''}`;
  const target = type === 'hardlink' ? `./${link}` : link;
  const records: PaxRecord[] = [
    ['path', name],
    ['mtime', encodePaxTime(time)],
    ['uid', String(uid)],
    ['gid', String(gid)],
    ['size', String(map.length + stored)],
  ];
  if (target !== '') records.push(['linkpath', target]);
  if (entry.acl !== undefined) records.push(['SCHILY.acl.access', entry.acl]);
  if (entry.defaultAcl !== undefined) records.push(['SCHILY.acl.default', entry.defaultAcl]);
  for (const [key, value] of entry.xattrs) records.push([`SCHILY.xattr.${xattrKeywordOf(key)}`, value]);
  if (isSparse)
    records.push(
      ['GNU.sparse.major', '1'],
      ['GNU.sparse.minor', '0'],
      ['GNU.sparse.name', name],
      ['GNU.sparse.realsize', String(size)],
    );
  const extended = encodePaxRecords(records);
  return Buffer.concat([
    encodeTarHeader({ name: placeholderName, type: 'x', mode: 0o644, size: extended.length }),
    extended,
    tarPadding(extended.length),
    encodeTarHeader({
      name: placeholderName,
      type: kinds[type],
      mode: entry.mode,
      ...(forBusybox ? { uid, gid, mtime: time.seconds } : {}),
      size: map.length + stored,
      deviceMajor: entry.device.major,
      deviceMinor: entry.device.minor,
    }),
    map,
  ]);
}

const padded = (data: Buffer): Buffer => Buffer.concat([data, tarPadding(data.length)]);

/** Encodes a sparse map. If the file ends in a hole, `ranges` must end with an empty range. */
function mapOf(ranges: readonly DataRange[]): Buffer {
  const numbers = [ranges.length, ...ranges.flatMap(({ offset, length }) => [offset, length])];
  return padded(Buffer.from(numbers.map((number) => `${number}\n`).join('')));
}
