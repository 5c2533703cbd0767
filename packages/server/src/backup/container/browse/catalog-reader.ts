/** Reads single directories from a catalog. See pxar/catalog.ts for the format. */
import type { StoredStream } from '../../../storage/datastore/stored-stream.ts';
import { decodeName, parentOf } from '../../../util/file-name.ts';
import type { FileType } from '../../../util/tar-stream/file-entry.ts';
import type { TimeSlices } from '../../../util/time-slices.ts';
import { catalogLetters, catalogMagic } from '../pxar/catalog.ts';
import { type ListedEntry, nameOf } from './backup-tree.ts';

interface CatalogEntry extends ListedEntry {
  /** Offset of the table of a directory. */
  readonly table: number | undefined;
}

type CatalogFolder = ReadonlyMap<string, CatalogEntry>;

const types = new Map(
  Object.entries(catalogLetters).map(([type, letter]) => [letter.charCodeAt(0), type as FileType]),
);
const socketLetter = 's'.charCodeAt(0);
const maxVarintBytes = 10;
/** Enough for ten million files in one directory. */
const maxTableBytes = 512 * 1024 ** 2;

const damaged = () => new Error('the catalog is damaged');

export class CatalogReader {
  private readonly folders = new Map<string, CatalogFolder | undefined>();

  /** `archive` is the full name of the archive, such as `root.pxar.didx`. */
  constructor(
    private readonly stream: StoredStream,
    private readonly archive: string,
    private readonly slices: TimeSlices,
  ) {}

  /** Returns the entries by name, or undefined if the path is not a directory. Rejects if the catalog is damaged. */
  async folder(path: string): Promise<CatalogFolder | undefined> {
    if (this.folders.has(path)) return this.folders.get(path);
    const table =
      path === '' ? await this.rootTable() : (await this.folder(parentOf(path)))?.get(nameOf(path))?.table;
    const entries = table === undefined ? undefined : await this.readTable(table);
    this.folders.set(path, entries);
    return entries;
  }

  private async rootTable(): Promise<number> {
    const { stream } = this;
    if (stream.size < catalogMagic.length + 8) throw damaged();
    const archives = await this.readTable(Number((await stream.read(stream.size - 8, 8)).readBigUInt64LE()));
    const table = archives.get(this.archive)?.table;
    if (table === undefined) throw damaged();
    return table;
  }

  private async readTable(start: number): Promise<CatalogFolder> {
    const { stream, slices } = this;
    if (start < catalogMagic.length || start >= stream.size) throw damaged();
    const head = new Fields(await stream.read(start, Math.min(maxVarintBytes, stream.size - start)));
    const length = head.varint();
    if (length > maxTableBytes) throw damaged();
    const fields = new Fields(await stream.read(start + head.position, length));
    const entries = new Map<string, CatalogEntry>();
    for (let left = fields.varint(); left > 0; left--) {
      if (slices.isOver) await slices.next();
      const letter = fields.byte();
      const name = decodeName(fields.bytes(fields.varint()));
      if (letter === socketLetter) continue;
      const type = types.get(letter);
      if (type === undefined || /^\.{0,2}$|[/\0]/.test(name)) throw damaged();
      const table = type === 'folder' ? start - fields.varint() : undefined;
      const size = type === 'file' ? fields.varint() : 0;
      const time = type === 'file' ? fields.signedVarint() : undefined;
      entries.set(name, { name, type, size, time, table });
    }
    return entries;
  }
}

class Fields {
  position = 0;

  constructor(private readonly data: Buffer) {}

  byte(): number {
    const value = this.data[this.position++];
    if (value === undefined) throw damaged();
    return value;
  }

  bytes(length: number): Buffer {
    this.position += length;
    if (this.position > this.data.length) throw damaged();
    return this.data.subarray(this.position - length, this.position);
  }

  varint(): number {
    let value = 0;
    for (let place = 0; place <= maxVarintBytes; place++) {
      const byte = this.byte();
      value += (byte & 127) * 128 ** place;
      if (byte < 128) return value;
    }
    throw damaged();
  }

  /** A negative number ends with a zero byte. */
  signedVarint(): number {
    const value = this.varint();
    return value > 0 && this.data[this.position - 1] === 0 ? -value : value;
  }
}
