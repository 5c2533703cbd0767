/**
 * Writes `catalog.pcat1`, which lists the names, sizes and timestamps of the files in an archive. File restore
 * and Proxmox Backup Server use it to browse the files without reading the archive. Each directory is written after its
 * contents.
 */
import { GrowingBuffer } from '../../../util/growing-buffer.ts';
import type { FileEntry, FileType } from '../../../util/tar-stream/file-entry.ts';

export const catalogMagic = Buffer.from('91fd60f9c46758d5', 'hex');

export const catalogLetters: Readonly<Record<FileType, string>> = {
  folder: 'd',
  file: 'f',
  symlink: 'l',
  hardlink: 'h',
  block: 'b',
  character: 'c',
  fifo: 'p',
};

interface ListedFolder {
  readonly name: Buffer;
  count: number;
  /** The encoded entries, without the offsets of subdirectories, which are known only when the table is written. */
  readonly entries: GrowingBuffer;
  /** For each subdirectory, where its entry ends in `entries` and where its table starts in the catalog. */
  readonly subfolders: { readonly end: number; readonly start: number }[];
}

export interface ListedFile extends Pick<FileEntry, 'type' | 'size'> {
  readonly time: Pick<FileEntry['time'], 'seconds'>;
}

export interface CatalogOutput {
  write(bytes: Buffer): Promise<void>;
}

export class Catalog {
  private position = 0;
  private readonly open: ListedFolder[] = [];

  constructor(private readonly output: CatalogOutput) {}

  /** Starts the catalog. `archive` is the full archive name, such as `root.pxar.didx`. */
  async begin(archive: string): Promise<void> {
    await this.write(catalogMagic);
    this.enter(Buffer.alloc(0));
    this.enter(Buffer.from(archive));
  }

  enter(name: Buffer): void {
    this.open.push({ name, count: 0, entries: new GrowingBuffer(), subfolders: [] });
  }

  add(name: Buffer, { type, size, time }: ListedFile): void {
    const entries = this.append(catalogLetters[type], name);
    if (!entries || type !== 'file') return;
    appendVarint(entries, size);
    appendSignedVarint(entries, time.seconds);
  }

  async leave(): Promise<void> {
    const folder = this.open.pop();
    if (!folder) return;
    const start = this.position;
    const table = new GrowingBuffer();
    appendVarint(table, folder.count);
    let copied = 0;
    for (const subfolder of folder.subfolders) {
      table.append(folder.entries.bytes.subarray(copied, subfolder.end));
      appendVarint(table, start - subfolder.start);
      copied = subfolder.end;
    }
    table.append(folder.entries.bytes.subarray(copied));
    const header = new GrowingBuffer();
    appendVarint(header, table.length);
    await this.write(Buffer.concat([header.bytes, table.bytes]));
    this.append('d', folder.name);
    const parent = this.open.at(-1);
    parent?.subfolders.push({ end: parent.entries.length, start });
  }

  /** Writes the archive's directory, the root directory, and finally the offset of the root directory. */
  async finish(): Promise<void> {
    await this.leave();
    const start = this.position;
    await this.leave();
    const offset = Buffer.alloc(8);
    offset.writeBigUInt64LE(BigInt(start));
    await this.write(offset);
  }

  /** Starts an entry in the current directory. Returns the buffer to which the rest of the entry is appended. */
  private append(letter: string, name: Buffer): GrowingBuffer | undefined {
    const folder = this.open.at(-1);
    if (!folder) return undefined;
    folder.count++;
    folder.entries.appendByte(letter.charCodeAt(0));
    appendVarint(folder.entries, name.length);
    folder.entries.append(name);
    return folder.entries;
  }

  private async write(data: Buffer): Promise<void> {
    this.position += data.length;
    await this.output.write(data);
  }
}

/**
 * Encodes a varint with seven bits per byte, least significant first. The top bit is set if more bytes
 * follow.
 */
function appendVarint(target: GrowingBuffer, value: number): void {
  let rest = value;
  for (; rest >= 128; rest = Math.floor(rest / 128)) target.appendByte((rest % 128) | 128);
  target.appendByte(rest);
}

/** Encodes a signed varint. A negative number has the top bit set in every byte and ends with a zero byte. */
function appendSignedVarint(target: GrowingBuffer, value: number): void {
  for (let rest = -value; rest > 0; rest = Math.floor(rest / 128)) target.appendByte((rest % 128) | 128);
  appendVarint(target, Math.max(0, value));
}
