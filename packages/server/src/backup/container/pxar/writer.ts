/** Converts a container's tar stream to a pxar archive and its catalog on the fly. */
import type { ByteReader } from '../../../util/byte-reader.ts';
import { encodeName, parentOf } from '../../../util/file-name.ts';
import { GrowingBuffer } from '../../../util/growing-buffer.ts';
import type { FileEntry } from '../../../util/tar-stream/file-entry.ts';
import { modeTypes } from '../../../util/tar-stream/file-entry.ts';
import { readTar, type TarMember } from '../../../util/tar-stream/tar-reader.ts';
import { type JournalItemWithOffset, parseFingerprint } from '../changes/journal.ts';
import type { UnchangedPart } from '../changes/unchanged.ts';
import { aclRecords } from './acl.ts';
import type { Catalog } from './catalog.ts';
import { asTree, itemBytes, nameHash, numbers, Records, recordHeader, tailMarker } from './format.ts';

export interface PxarOutput {
  /** Number of bytes written so far. */
  readonly taken: number;
  write(bytes: Buffer): Promise<void>;
  zeros(length: number): Promise<void>;
}

interface OpenFolder {
  readonly path: string;
  /** Offset of the directory's name record. `entry` is the offset of the record that holds its mode. */
  readonly start: number;
  readonly entry: number;
  readonly name: Buffer;
  /**
   * Three 64-bit numbers for each item: the hash of its name, the offset of its name record, and its length
   * including all its contents.
   */
  readonly items: GrowingBuffer;
}

const capabilities = 'security.capability';

/** Gives the writer access to the previous archive, to reuse unchanged parts. See changes/. */
export interface LastArchive {
  /**
   * Called for each item written, with its path and length in bytes. `path` is undefined for an
   * end-of-directory marker. Resolves to false if the item is known to have no hard links.
   */
  note(path: string | undefined, length: number): Promise<boolean>;
  /**
   * Consumes and returns the next unchanged part if it sorts before `path`. Pass undefined at the end of the
   * archive to get the remaining parts.
   */
  next(path: string | undefined): UnchangedPart | undefined;
  items(part: UnchangedPart): AsyncIterable<JournalItemWithOffset>;
  /** Copies the part from the previous archive to the output. */
  copy(part: UnchangedPart): Promise<void>;
}

/**
 * Converts a tar stream to pxar. The stream must be in depth-first order, with each directory immediately
 * followed by its contents.
 */
export async function writePxar(
  bytes: ByteReader,
  output: PxarOutput,
  catalog: Catalog,
  last?: LastArchive,
): Promise<void> {
  const writer = new PxarWriter(output, catalog, last);
  for await (const member of readTar(bytes)) {
    const { path } = member.entry;
    for (let part = last?.next(path); part; part = last?.next(path)) await writer.copy(part);
    await writer.add(member);
  }
  for (let part = last?.next(undefined); part; part = last?.next(undefined)) await writer.copy(part);
  await writer.finish();
}

class PxarWriter {
  private readonly open: OpenFolder[] = [];
  /** Offsets of the files that hard links may refer to, by path. */
  private readonly fileOffsets = new Map<string, number>();
  /**
   * Symbolic links, devices and FIFOs that may have further names. Each name is stored as a copy, because Proxmox
   * Backup Server follows a hard link only to a regular file.
   */
  private readonly specialFiles = new Map<string, FileEntry>();
  /** Collects the records of one item. */
  private readonly records = new Records();

  constructor(
    private readonly output: PxarOutput,
    private readonly catalog: Catalog,
    private readonly last: LastArchive | undefined,
  ) {}

  /** Copies an unchanged part of the previous archive. */
  async copy(part: UnchangedPart): Promise<void> {
    const { last } = this;
    await this.leaveUntil(parentOf(part.first));
    const shift = this.output.taken - part.start;
    let depth = 0;
    let [name, start]: [Buffer, number] = [Buffer.alloc(0), 0];
    for await (const item of last?.items(part) ?? []) {
      if (item.path === undefined) {
        depth--;
        await this.catalog.leave();
      } else {
        const own = nameOf(item.path);
        if (depth === 0) [name, start] = [own, item.start];
        const facts = parseFingerprint(item.facts);
        if (facts.type === 'folder') {
          depth++;
          this.catalog.enter(own);
        } else this.catalog.add(own, facts);
      }
      if (depth === 0) this.note(name, start + shift, item.start + item.length - start);
    }
    await last?.copy(part);
  }

  async add({ entry: member, ranges, data }: TarMember): Promise<void> {
    const original = member.type === 'hardlink' ? this.specialFiles.get(member.link) : undefined;
    const entry = original ? { ...original, path: member.path } : member;
    const { path, type } = entry;
    const { records, output } = this;
    const isRoot = path === '';
    if (!isRoot && this.open.at(-1)?.path !== parentOf(path)) await this.leaveUntil(parentOf(path));
    const name = nameOf(path);
    // Read the offset only now, because closing directories has advanced the output.
    const begin = output.taken;
    if (!isRoot) records.addName('filename', name);
    if (isRoot || type === 'folder') {
      this.open.push({ path, start: begin, entry: begin + records.length, name, items: new GrowingBuffer() });
      if (!isRoot) this.catalog.enter(name);
      addMetadata(records, entry);
      await output.write(records.take());
      await this.last?.note(path, output.taken - begin);
      return;
    }
    this.catalog.add(name, entry);
    if (type === 'hardlink') records.add('hardlink', this.linkTo(entry.link, begin));
    else {
      addMetadata(records, entry);
      addContent(records, entry);
    }
    await output.write(records.take());
    if (type === 'file') await this.fill(entry.size, ranges, data);
    this.note(name, begin);
    const mayHaveLinks = (await this.last?.note(path, this.output.taken - begin)) ?? true;
    if (!mayHaveLinks || member.type === 'hardlink') return;
    if (type === 'file') this.fileOffsets.set(path, begin);
    else this.specialFiles.set(path, entry);
  }

  async finish(): Promise<void> {
    while (this.open.length > 0) await this.leave();
    await this.catalog.finish();
  }

  private async fill(size: number, ranges: TarMember['ranges'], data: TarMember['data']): Promise<void> {
    let place = 0;
    for (const { offset, length } of ranges) {
      if (offset > place) await this.output.zeros(offset - place);
      let written = 0;
      for await (const piece of data(length)) {
        written += piece.length;
        await this.output.write(piece);
      }
      if (written < length) throw new Error('the archive ends in a file');
      place = offset + length;
    }
    if (size > place) await this.output.zeros(size - place);
  }

  private linkTo(first: string, start: number): Buffer {
    const place = this.fileOffsets.get(first);
    if (place === undefined) throw new Error(`'${first}' has another name, but is not there itself`);
    return Buffer.concat([numbers(start - place), encodeName(`${first}\0`)]);
  }

  private async leaveUntil(path: string): Promise<void> {
    while (this.open.length > 1 && this.open.at(-1)?.path !== path) await this.leave();
    if (this.open.at(-1)?.path !== path) throw new Error(`the folder '${path}' comes behind what is in it`);
  }

  private async leave(): Promise<void> {
    const folder = this.open.pop();
    if (!folder) return;
    const start = this.output.taken;
    addLookupTable(this.records, folder, start);
    await this.output.write(this.records.take());
    await this.last?.note(undefined, this.output.taken - start);
    if (this.open.length === 0) return;
    await this.catalog.leave();
    this.note(folder.name, folder.start);
  }

  private note(name: Buffer, start: number, length = this.output.taken - start): void {
    const items = this.open.at(-1)?.items;
    items?.appendUint64(nameHash(name));
    items?.appendUint64(start);
    items?.appendUint64(length);
  }
}

const nameOf = (path: string): Buffer => encodeName(path.slice(path.lastIndexOf('/') + 1));

/** Appends the table that ends a directory. `start` is the offset of the table. */
function addLookupTable(records: Records, { items: { bytes }, entry }: OpenFolder, start: number): void {
  const count = bytes.length / itemBytes;
  const items = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  const half = (item: number, offset: number) => items.getUint32(item * itemBytes + offset, true);
  const number = (item: number, offset: number) => half(item, offset) + half(item, offset + 4) * 2 ** 32;
  const sorted = Array.from({ length: count }, (_, item) => item).sort(
    (a, b) => half(a, 4) - half(b, 4) || half(a, 0) - half(b, 0),
  );
  const tableBytes = (count + 1) * itemBytes;
  records.begin('goodbye', tableBytes);
  for (const item of asTree(sorted)) {
    records.appendUint64(items.getBigUint64(item * itemBytes, true));
    // The table holds the distance back to the item instead of its offset.
    records.appendUint64(start - number(item, 8));
    records.appendUint64(number(item, 16));
  }
  records.append(numbers(tailMarker, start - entry, tableBytes + recordHeader));
}

const entryBytes = 40;

/** Appends the records for the file's mode, owner and attributes. */
function addMetadata(records: Records, entry: FileEntry): void {
  const { type, mode, uid, gid, time, xattrs } = entry;
  records.begin('entry', entryBytes);
  records.appendUint64((type === 'hardlink' ? modeTypes.file : modeTypes[type]) | mode);
  // No flags are set.
  records.appendUint64(0);
  records.appendUint32(uid);
  records.appendUint32(gid);
  records.appendUint64(time.seconds);
  records.appendUint64(time.nanoseconds);
  for (const [key, value] of xattrs)
    if (key !== capabilities) records.add('xattr', Buffer.concat([encodeName(`${key}\0`), value]));
  for (const encoded of aclRecords(entry.acl, entry.defaultAcl)) records.append(encoded);
  const kept = xattrs.get(capabilities);
  if (kept) records.add('capabilities', kept);
}

/** The data of a regular file must follow. */
function addContent(records: Records, { type, size, link, device }: FileEntry): void {
  if (type === 'file') records.begin('payload', size);
  if (type === 'symlink') records.addName('symlink', encodeName(link));
  if (type === 'character' || type === 'block') records.add('device', numbers(device.major, device.minor));
}
