/** Converts a container's tar stream to a pxar archive and its catalog on the fly. */
import { createHash } from 'node:crypto';
import type { ByteReader } from '../../../util/byte-reader.ts';
import { type JournalItemWithOffset, parseFingerprint } from '../changes/journal.ts';
import type { UnchangedPart } from '../changes/unchanged.ts';
import { aclRecords } from './acl.ts';
import type { Catalog } from './catalog.ts';
import type { FileEntry } from './file-entry.ts';
import { asTree, modeTypes, nameHash, numbers, record, recordStart, tailMarker } from './format.ts';
import { readTar, type TarMember } from './tar-reader.ts';

export interface PxarOutput {
  /** Number of bytes written so far. */
  readonly taken: number;
  write(bytes: Buffer): Promise<void>;
  zeros(length: number): Promise<void>;
}

interface Item {
  readonly hash: bigint;
  /** Offset of the item's name record. `length` covers the item and all its contents. */
  readonly start: number;
  readonly length: number;
}

interface OpenFolder {
  readonly path: string;
  /** Offset of the directory's name record. `entry` is the offset of the record that holds its mode. */
  readonly start: number;
  readonly entry: number;
  readonly name: Buffer;
  readonly items: Item[];
}

const capabilities = 'security.capability';

/** Gives the writer access to the previous archive, to reuse unchanged parts. See changes/. */
export interface LastArchive {
  /**
   * Called for each item written, with its path and length in bytes. `path` is undefined for an
   * end-of-directory marker.
   */
  note(path: string | undefined, length: number): Promise<void>;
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
  /**
   * Offset of each file, used as the target of hard links. Keyed by a hash of the path, because there may be
   * millions of files.
   */
  private readonly fileOffsets = new Map<number, number>();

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
    let [name, start] = [Buffer.alloc(0), 0];
    for await (const item of last?.items(part) ?? []) {
      if (item.path === undefined) {
        depth--;
        await this.catalog.leave();
      } else {
        const own = Buffer.from(item.path.slice(item.path.lastIndexOf('/') + 1));
        if (depth === 0) [name, start] = [own, item.start];
        const facts = parseFingerprint(item.facts);
        if (facts.type === 'folder') {
          depth++;
          this.catalog.enter(own.toString());
        } else this.catalog.add(own.toString(), facts);
      }
      if (depth === 0) this.note(name, start + shift, item.start + item.length - start);
    }
    await last?.copy(part);
  }

  async add({ entry, ranges, data }: TarMember): Promise<void> {
    const { path, type } = entry;
    if (path === '') {
      const start = this.output.taken;
      this.open.push({ path, start, entry: start, name: Buffer.alloc(0), items: [] });
      await this.output.write(Buffer.concat(metadataRecords(entry)));
      return this.last?.note(path, this.output.taken - start);
    }
    await this.leaveUntil(parentOf(path));
    const name = Buffer.from(path.slice(path.lastIndexOf('/') + 1));
    // Read the offset only now, because closing directories has advanced the output.
    const begin = this.output.taken;
    await this.output.write(record('filename', Buffer.concat([name, Buffer.alloc(1)])));
    if (type === 'folder') {
      this.open.push({ path, start: begin, entry: this.output.taken, name, items: [] });
      this.catalog.enter(name.toString());
      await this.output.write(Buffer.concat(metadataRecords(entry)));
      return this.last?.note(path, this.output.taken - begin);
    }
    this.catalog.add(name.toString(), entry);
    if (type === 'hardlink') await this.output.write(this.linkTo(entry.link, begin));
    else {
      this.fileOffsets.set(hashPath(path), begin);
      await this.output.write(Buffer.concat([...metadataRecords(entry), ...contentOf(entry)]));
      if (type === 'file') await this.fill(entry.size, ranges, data);
    }
    this.note(name, begin);
    await this.last?.note(path, this.output.taken - begin);
  }

  async finish(): Promise<void> {
    while (this.open.length > 0) await this.leave();
    await this.catalog.finish();
  }

  private async fill(size: number, ranges: TarMember['ranges'], data: TarMember['data']): Promise<void> {
    await this.output.write(recordStart('payload', size));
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
    const place = this.fileOffsets.get(hashPath(first));
    if (place === undefined) throw new Error(`'${first}' has another name, but is not there itself`);
    return record('hardlink', Buffer.concat([numbers(start - place), Buffer.from(`${first}\0`)]));
  }

  private async leaveUntil(path: string): Promise<void> {
    while (this.open.length > 1 && this.open.at(-1)?.path !== path) await this.leave();
    if (this.open.at(-1)?.path !== path) throw new Error(`the folder '${path}' comes behind what is in it`);
  }

  private async leave(): Promise<void> {
    const folder = this.open.pop();
    if (!folder) return;
    const start = this.output.taken;
    const sorted = [...folder.items].sort((a, b) => (a.hash < b.hash ? -1 : a.hash > b.hash ? 1 : 0));
    const items = asTree(sorted).map((item) => numbers(item.hash, start - item.start, item.length));
    const length = (items.length + 1) * 24;
    const tail = numbers(tailMarker, start - folder.entry, length + 16);
    await this.output.write(Buffer.concat([recordStart('goodbye', length), ...items, tail]));
    await this.last?.note(undefined, this.output.taken - start);
    if (this.open.length === 0) return;
    await this.catalog.leave();
    this.note(folder.name, folder.start);
  }

  private note(name: Buffer, start: number, length = this.output.taken - start): void {
    this.open.at(-1)?.items.push({ hash: nameHash(name), start, length });
  }
}

const parentOf = (path: string): string => path.slice(0, Math.max(0, path.lastIndexOf('/')));

const hashPath = (path: string): number => createHash('sha1').update(path).digest().readUIntBE(0, 6);

/** Returns the records for the file's mode, owner and attributes. */
function metadataRecords(entry: FileEntry): Buffer[] {
  const { type, mode, uid, gid, time, xattrs } = entry;
  const facts = Buffer.alloc(40);
  const kind = type === 'hardlink' ? modeTypes.file : modeTypes[type];
  facts.writeBigUInt64LE(BigInt(kind | mode), 0);
  facts.writeUInt32LE(uid, 16);
  facts.writeUInt32LE(gid, 20);
  facts.writeBigInt64LE(BigInt(time.seconds), 24);
  facts.writeUInt32LE(time.nanoseconds, 32);
  const plain = [...xattrs].filter(([key]) => key !== capabilities);
  const kept = xattrs.get(capabilities);
  return [
    record('entry', facts),
    ...plain.map(([key, value]) => record('xattr', Buffer.concat([Buffer.from(`${key}\0`), value]))),
    ...aclRecords(entry.acl, entry.defaultAcl),
    ...(kept ? [record('capabilities', kept)] : []),
  ];
}

function contentOf({ type, link, device }: FileEntry): Buffer[] {
  if (type === 'symlink') return [record('symlink', Buffer.from(`${link}\0`))];
  if (type === 'character' || type === 'block')
    return [record('device', numbers(device.major, device.minor))];
  return [];
}
