/** Records which files a tar archive has, and where. It takes about 70 bytes of memory per file. */
import { crc32 } from 'node:zlib';
import { parentOf } from '../../../util/file-name.ts';
import { GrowingBuffer } from '../../../util/growing-buffer.ts';
import type { FileType } from '../../../util/tar-stream/file-entry.ts';
import type { LocatedMember } from '../../../util/tar-stream/tar-reader.ts';
import { type ListedEntry, nameOf } from './backup-tree.ts';

export interface ByteRange {
  readonly start: number;
  readonly end: number;
}

export interface IndexedEntry extends ListedEntry, ByteRange {
  /** Target of a hard link. */
  readonly link: string;
}

type Row = [
  name: string,
  type: FileType,
  size: number,
  time: number | null,
  link: string,
  start: number,
  end: number,
];

interface IndexedFolder {
  /** One row per line, in JSON. A line starts with its newline. */
  readonly rows: GrowingBuffer;
  readonly parent: IndexedFolder | undefined;
  /** The range that covers everything below the directory. */
  start: number;
  end: number;
}

/** The archive has a checksum for each block of this size. */
export const checkedBlockBytes = 1024 ** 2;
/** Bounds the memory that an archive can take. It is enough for more than ten million files. */
const maxIndexBytes = 1024 ** 3;
const folderOverheadBytes = 400;
const newline = 10;

export class TarIndex {
  /** Estimated memory use. */
  bytes = 1;
  /** CRC-32 of each block. The checksum of the compressor is at the very end, so a partial read relies on these. */
  readonly checksums: number[] = [];
  private readonly folders = new Map<string, IndexedFolder>();

  constructor() {
    this.folders.set('', { rows: new GrowingBuffer(), parent: undefined, start: 0, end: 0 });
  }

  /** Passes the whole archive through, and records its checksums. */
  async *withChecksums(pieces: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
    let position = 0;
    for await (const piece of pieces) {
      for (let rest = piece; rest.length > 0;) {
        const block = Math.floor(position / checkedBlockBytes);
        const part = rest.subarray(0, (block + 1) * checkedBlockBytes - position);
        this.checksums[block] = crc32(part, this.checksums[block] ?? 0);
        position += part.length;
        rest = rest.subarray(part.length);
      }
      yield piece;
    }
  }

  add({ entry: { path, type, size, time, link }, start, end }: LocatedMember): void {
    // tar stores a file that it was given twice as a hard link to itself.
    if (path === '' || (type === 'hardlink' && link === path)) return;
    const parent = this.addFolder(parentOf(path));
    if (type === 'folder') this.addFolder(path, false);
    this.append(parent, [
      nameOf(path),
      type,
      size,
      time.seconds,
      type === 'hardlink' ? link : '',
      start,
      end,
    ]);
    for (let folder: IndexedFolder | undefined = parent; folder; folder = folder.parent) {
      folder.start = Math.min(folder.start, start);
      folder.end = Math.max(folder.end, end);
    }
  }

  hasFolder(path: string): boolean {
    return this.folders.has(path);
  }

  /** Yields the entries in archive order, so the last one with a name is the one that a restore keeps. */
  *entriesIn(folder: string): Generator<IndexedEntry> {
    const rows = this.folders.get(folder)?.rows.bytes;
    for (
      let start = rows?.indexOf(newline) ?? -1;
      rows && start >= 0;
      start = rows.indexOf(newline, start + 1)
    )
      yield entryAt(rows, start);
  }

  find(path: string): IndexedEntry | undefined {
    const rows = this.folders.get(parentOf(path))?.rows.bytes;
    const start = rows?.lastIndexOf(`\n[${JSON.stringify(nameOf(path))},`) ?? -1;
    return rows && start >= 0 ? entryAt(rows, start) : undefined;
  }

  /** Returns the range that covers the file and everything below it. */
  rangeOf(path: string): ByteRange | undefined {
    const ranges = [this.find(path), this.folders.get(path)].flatMap((range) =>
      range && range.start < range.end ? range : [],
    );
    if (ranges.length === 0) return undefined;
    return {
      start: Math.min(...ranges.map(({ start }) => start)),
      end: Math.max(...ranges.map(({ end }) => end)),
    };
  }

  /** An archive need not list the directories above a file. These get an implicit row. */
  private addFolder(path: string, isImplicit = true): IndexedFolder {
    const known = this.folders.get(path);
    if (known) return known;
    const parent = this.addFolder(parentOf(path));
    const folder = { rows: new GrowingBuffer(), parent, start: Number.POSITIVE_INFINITY, end: 0 };
    this.folders.set(path, folder);
    this.bytes += folderOverheadBytes + path.length;
    if (isImplicit) this.append(parent, [nameOf(path), 'folder', 0, null, '', 0, 0]);
    return folder;
  }

  private append({ rows }: IndexedFolder, row: Row): void {
    const line = Buffer.from(`\n${JSON.stringify(row)}`);
    this.bytes += line.length;
    if (this.bytes > maxIndexBytes) throw new Error('the archive has too many files');
    rows.append(line);
  }
}

function entryAt(rows: Buffer, position: number): IndexedEntry {
  const next = rows.indexOf(newline, position + 1);
  const text = rows.toString('utf8', position, next < 0 ? rows.length : next);
  const [name, type, size, time, link, start, end] = JSON.parse(text) as Row;
  return { name, type, size, time: time ?? undefined, link, start, end };
}
