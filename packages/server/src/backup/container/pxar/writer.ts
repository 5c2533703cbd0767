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
import {
  asTree,
  itemBytes,
  nameHash,
  numbers,
  record,
  recordHeader,
  recordStart,
  tailMarker,
  writeNumber,
} from './format.ts';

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
  readonly name: string;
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
    await writer.copyUpTo(member.entry.path);
    await writer.add(member);
  }
  await writer.copyUpTo(undefined);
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

  constructor(
    private readonly output: PxarOutput,
    private readonly catalog: Catalog,
    private readonly last: LastArchive | undefined,
  ) {}

  /** Copies the unchanged parts of the previous archive that sort before `path`. */
  async copyUpTo(path: string | undefined): Promise<void> {
    for (let part = this.last?.next(path); part; part = this.last?.next(path)) await this.copy(part);
  }

  private async copy(part: UnchangedPart): Promise<void> {
    const { last } = this;
    await this.leaveUntil(parentOf(part.first));
    const shift = this.output.taken - part.start;
    let depth = 0;
    let [name, start] = ['', 0];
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
    if (path === '') {
      const start = this.output.taken;
      this.open.push({ path, start, entry: start, name: '', items: new GrowingBuffer() });
      await this.output.write(Buffer.concat(metadataRecords(entry)));
      await this.last?.note(path, this.output.taken - start);
      return;
    }
    await this.leaveUntil(parentOf(path));
    const name = nameOf(path);
    // Read the offset only now, because closing directories has advanced the output.
    const begin = this.output.taken;
    const nameRecord = record('filename', encodeName(`${name}\0`));
    if (type === 'folder') {
      this.open.push({
        path,
        start: begin,
        entry: begin + nameRecord.length,
        name,
        items: new GrowingBuffer(),
      });
      this.catalog.enter(name);
      await this.output.write(Buffer.concat([nameRecord, ...metadataRecords(entry)]));
      await this.last?.note(path, this.output.taken - begin);
      return;
    }
    this.catalog.add(name, entry);
    const records =
      type === 'hardlink'
        ? [this.linkTo(entry.link, begin)]
        : [...metadataRecords(entry), ...contentOf(entry)];
    await this.output.write(Buffer.concat([nameRecord, ...records]));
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
    return record('hardlink', Buffer.concat([numbers(start - place), encodeName(`${first}\0`)]));
  }

  private async leaveUntil(path: string): Promise<void> {
    while (this.open.length > 1 && this.open.at(-1)?.path !== path) await this.leave();
    if (this.open.at(-1)?.path !== path) throw new Error(`the folder '${path}' comes behind what is in it`);
  }

  private async leave(): Promise<void> {
    const folder = this.open.pop();
    if (!folder) return;
    const start = this.output.taken;
    await this.output.write(goodbyeRecord(folder, start));
    await this.last?.note(undefined, this.output.taken - start);
    if (this.open.length === 0) return;
    await this.catalog.leave();
    this.note(folder.name, folder.start);
  }

  private note(name: string, start: number, length = this.output.taken - start): void {
    this.open.at(-1)?.items.append(numbers(nameHash(encodeName(name)), start, length));
  }
}

const nameOf = (path: string): string => path.slice(path.lastIndexOf('/') + 1);

/** Returns the lookup table that ends a directory. `start` is the offset of the table. */
function goodbyeRecord({ items: { bytes }, entry }: OpenFolder, start: number): Buffer {
  const count = bytes.length / itemBytes;
  const hashPart = (item: number, offset: number) => bytes.readUInt32LE(item * itemBytes + offset);
  const sorted = Array.from({ length: count }, (_, item) => item).sort(
    (a, b) => hashPart(a, 4) - hashPart(b, 4) || hashPart(a, 0) - hashPart(b, 0),
  );
  const table = Buffer.alloc((count + 1) * itemBytes);
  for (const [index, item] of asTree(sorted).entries()) {
    const place = index * itemBytes;
    bytes.copy(table, place, item * itemBytes, (item + 1) * itemBytes);
    // The table holds the distance back to the item instead of its offset.
    const offset = table.readUInt32LE(place + 8) + table.readUInt32LE(place + 12) * 2 ** 32;
    writeNumber(table, place + 8, start - offset);
  }
  numbers(tailMarker, start - entry, table.length + recordHeader).copy(table, count * itemBytes);
  return record('goodbye', table);
}

/** Returns the records for the file's mode, owner and attributes. */
function metadataRecords(entry: FileEntry): Buffer[] {
  const { type, mode, uid, gid, time, xattrs } = entry;
  const kind = type === 'hardlink' ? modeTypes.file : modeTypes[type];
  // The fields are the mode, the flags, the owner and group, and the modification time.
  const facts = numbers(kind | mode, 0, 0, time.seconds, time.nanoseconds);
  facts.writeUInt32LE(uid, 16);
  facts.writeUInt32LE(gid, 20);
  const plain = [...xattrs].filter(([key]) => key !== capabilities);
  const kept = xattrs.get(capabilities);
  return [
    record('entry', facts),
    ...plain.map(([key, value]) => record('xattr', Buffer.concat([encodeName(`${key}\0`), value]))),
    ...aclRecords(entry.acl, entry.defaultAcl),
    ...(kept ? [record('capabilities', kept)] : []),
  ];
}

function contentOf({ type, size, link, device }: FileEntry): Buffer[] {
  if (type === 'file') return [recordStart('payload', size)];
  if (type === 'symlink') return [record('symlink', encodeName(`${link}\0`))];
  if (type === 'character' || type === 'block')
    return [record('device', numbers(device.major, device.minor))];
  return [];
}
