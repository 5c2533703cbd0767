/**
 * Writes zip archives (PKWARE APPNOTE 6.3), with the ZIP64 extensions where sizes or counts need them. The package
 * yazl would lose files: it gives names that are not UTF-8 the same replacement name, and turns backslashes into
 * slashes. It also cannot copy an earlier entry for a hard link.
 */
import { isUtf8 } from 'node:buffer';
import type { FileHandle } from 'node:fs/promises';
import { pipeline } from 'node:stream/promises';
import { crc32, createDeflateRaw } from 'node:zlib';
import { encodeName } from '../../../util/file-name.ts';
import type { FileEntry } from '../../../util/tar-stream/file-entry.ts';
import { modeTypes } from '../../../util/tar-stream/file-entry.ts';
import type { TarMember } from '../../../util/tar-stream/tar-reader.ts';

interface ZipEntry {
  readonly path: string;
  /** File type and permission bits, as in stat(2). */
  readonly mode: number;
  readonly time: number;
  readonly size: number;
  readonly crc: number;
  /** Offset of the local header. The compressed data is at `dataOffset` and has `packed` bytes. */
  readonly offset: number;
  readonly dataOffset: number;
  readonly packed: number;
}

const max32 = 0xffff_ffff;
/** Sizes from here on need ZIP64. The margin allows for data that grows when it is compressed. */
const largeBytes = 0xf000_0000;
const zeros = Buffer.alloc(1024 ** 2);

export class ZipWriter {
  private readonly entries = new Map<string, ZipEntry>();
  private position = 0;

  /** `file` must be empty and open for reading and writing. */
  constructor(private readonly file: FileHandle) {}

  /** Adds a member. A hard link becomes a copy, and a device node or FIFO becomes an empty entry. */
  async add(member: TarMember): Promise<void> {
    const { type, link, mode, time, size } = member.entry;
    const path = type === 'folder' ? `${member.entry.path}/` : member.entry.path;
    if (type === 'hardlink') return this.addCopy(path, link);
    const target = type === 'symlink' ? encodeName(link) : undefined;
    const facts = { path, mode: modeTypes[type] | mode, time: time.seconds, size: target?.length ?? size };
    await this.addEntry(facts, () => this.compress(target ? [target] : contentOf(member)));
  }

  async finish(): Promise<void> {
    const start = this.position;
    for (const entry of this.entries.values()) await this.append(centralHeader(entry));
    const [count, length, end] = [this.entries.size, this.position - start, this.position];
    if (count >= 0xffff || end >= max32) {
      await this.append(
        fields([4, 0x06064b50], [8, 44], [2, 45, 45], [4, 0, 0], [8, count, count, length, start]),
      );
      await this.append(fields([4, 0x07064b50, 0], [8, end], [4, 1]));
    }
    const short = Math.min(count, 0xffff);
    const place = [length, start].map((value) => Math.min(value, max32));
    await this.append(fields([4, 0x06054b50], [2, 0, 0, short, short], [4, ...place], [2, 0]));
  }

  private async addCopy(path: string, first: string): Promise<void> {
    const source = this.entries.get(first);
    if (!source) throw new Error(`'${path}' is a hard link to '${first}', which is missing`);
    await this.addEntry({ ...source, path }, async () => {
      for (let done = 0; done < source.packed;) {
        const buffer = Buffer.allocUnsafe(Math.min(zeros.length, source.packed - done));
        const { bytesRead } = await this.file.read(buffer, 0, buffer.length, source.dataOffset + done);
        if (bytesRead === 0) throw new Error('the zip archive is too short');
        await this.append(buffer.subarray(0, bytesRead));
        done += bytesRead;
      }
      return source.crc;
    });
  }

  /** `writeData` appends the compressed data and returns the CRC-32. The header is written afterward. */
  private async addEntry(
    facts: Pick<ZipEntry, 'path' | 'mode' | 'time' | 'size'>,
    writeData: () => Promise<number>,
  ): Promise<void> {
    const offset = this.position;
    const dataOffset = offset + localHeader({ ...facts, offset, dataOffset: 0, crc: 0, packed: 0 }).length;
    this.position = dataOffset;
    const crc = facts.size === 0 ? 0 : await writeData();
    const entry = { ...facts, offset, dataOffset, crc, packed: this.position - dataOffset };
    await this.writeAt(offset, localHeader(entry));
    this.entries.set(entry.path, entry);
  }

  private async compress(content: AsyncIterable<Buffer> | Iterable<Buffer>): Promise<number> {
    let crc = 0;
    async function* checked() {
      for await (const bytes of content) {
        // zlib resets the checksum for an empty buffer that has no memory.
        if (bytes.length > 0) crc = crc32(bytes, crc);
        yield bytes;
      }
    }
    await pipeline(
      checked,
      createDeflateRaw({ chunkSize: 256 * 1024 }),
      async (packed: AsyncIterable<Buffer>) => {
        for await (const bytes of packed) await this.append(bytes);
      },
    );
    return crc;
  }

  private async append(bytes: Buffer): Promise<void> {
    await this.writeAt(this.position, bytes);
    this.position += bytes.length;
  }

  private async writeAt(position: number, bytes: Buffer): Promise<void> {
    for (let done = 0; done < bytes.length;)
      done += (await this.file.write(bytes, done, bytes.length - done, position + done)).bytesWritten;
  }
}

/** Yields the content of a file, with zeros for its holes. */
async function* contentOf({ entry, ranges, data }: TarMember): AsyncGenerator<Buffer> {
  let place = 0;
  for (const { offset, length } of [...ranges, { offset: entry.size, length: 0 }]) {
    for (; place < offset; place += zeros.length) yield zeros.subarray(0, offset - place);
    if (length > 0) yield* data(length);
    place = offset + length;
  }
}

/** Encodes groups of little-endian numbers. The first element of each group is their width in bytes. */
function fields(...groups: readonly (readonly [width: number, ...values: number[]])[]): Buffer {
  return Buffer.concat(
    groups.flatMap(([width, ...values]) =>
      values.map((value) => {
        const bytes = Buffer.alloc(width);
        bytes.writeUIntLE(value, 0, Math.min(width, 6));
        return bytes;
      }),
    ),
  );
}

/** Returns the fields that both headers have, from "version needed to extract" to the extra field. */
function sharedFields({ path, time, size, crc, packed, offset }: ZipEntry, isCentral: boolean) {
  const name = encodeName(path);
  const isLarge = size >= largeBytes || offset >= max32;
  const wide = isCentral ? [size, packed, offset] : [size, packed];
  const extra = Buffer.concat([
    ...(isLarge ? [fields([2, 1, 8 * wide.length], [8, ...wide])] : []),
    // The "extended timestamp" field has the time in UTC.
    fields([2, 0x5455, 5], [1, 1], [4, Math.min(Math.max(time, 0), max32)]),
  ]);
  const [utf8Flag, method] = [isUtf8(name) ? 0x800 : 0, size === 0 ? 0 : 8];
  const head = fields(
    [2, isLarge ? 45 : 20, utf8Flag, method, ...dosTime(time)],
    [4, crc, ...(isLarge ? [max32, max32] : [packed, size])],
    [2, name.length, extra.length],
  );
  return { head, tail: Buffer.concat([name, extra]), isLarge };
}

function localHeader(entry: ZipEntry): Buffer {
  const { head, tail } = sharedFields(entry, false);
  return Buffer.concat([fields([4, 0x04034b50]), head, tail]);
}

function centralHeader(entry: ZipEntry): Buffer {
  const { head, tail, isLarge } = sharedFields(entry, true);
  const madeOnUnix = 0x0300 | 45;
  const dosAttributes = entry.path.endsWith('/') ? 0x10 : 0;
  const rest = fields([2, 0, 0, 0, dosAttributes, entry.mode], [4, isLarge ? max32 : entry.offset]);
  return Buffer.concat([fields([4, 0x02014b50], [2, madeOnUnix]), head, rest, tail]);
}

/** Returns the MS-DOS time and date, which cover the years 1980 to 2107. */
function dosTime(seconds: FileEntry['time']['seconds']): [number, number] {
  const date = new Date(Math.min(Math.max(seconds * 1000, Date.UTC(1980, 0, 2)), Date.UTC(2107, 0)));
  return [
    (date.getHours() << 11) | (date.getMinutes() << 5) | (date.getSeconds() >> 1),
    ((date.getFullYear() - 1980) << 9) | ((date.getMonth() + 1) << 5) | date.getDate(),
  ];
}
