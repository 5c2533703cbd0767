/**
 * Browses a pxar backup. Directories are listed from the catalog. Files are found through the lookup table at the end
 * of each directory, so only the chunks on the way to them are read.
 */
import type { StoredStream } from '../../../storage/datastore/stored-stream.ts';
import { boundedCache } from '../../../util/bounded-cache.ts';
import { ByteReader } from '../../../util/byte-reader.ts';
import { encodeName, parentOf } from '../../../util/file-name.ts';
import type { FileEntry } from '../../../util/tar-stream/file-entry.ts';
import { readTar } from '../../../util/tar-stream/tar-reader.ts';
import { TimeSlices } from '../../../util/time-slices.ts';
import type { FoundFile } from '../../core/files/found-file.ts';
import { configFolder } from '../archived-config.ts';
import { itemBytes, nameHash, recordHeader, tailMarker } from '../pxar/format.ts';
import { filesAsTar, type FoundFile as PxarFile, type PxarItem, readPxar } from '../pxar/reader.ts';
import { type BackupStreams, openPxar, openStream } from '../stored-files.ts';
import {
  type BackupTree,
  childOf,
  foundFile,
  type ListedEntry,
  type MemberVisitor,
  missingLinkTarget,
  nameOf,
} from './backup-tree.ts';
import { CatalogReader } from './catalog-reader.ts';
import { configFiles, isWithin, visitFiles } from './scan.ts';

const catalogFile = 'catalog.pcat1.didx';
/** Lookups alternate between the table of a directory and its files. */
const cachedChunks = 8;

const damaged = () => new Error('the archive is damaged');

interface LookupTable {
  /** Offset of the goodbye record. */
  readonly start: number;
  readonly count: number;
}

type Folder = ReadonlyMap<string, ListedEntry>;

export class PxarTree implements BackupTree {
  private readonly backup: BackupStreams;
  private readonly slices: TimeSlices;
  private streams: ReturnType<typeof openPxar> | undefined;
  private catalog: Promise<CatalogReader> | undefined;
  private hasCatalog: boolean;
  private readonly tables = new Map<string, LookupTable | undefined>();

  constructor(
    backup: BackupStreams,
    private readonly signal: AbortSignal,
    private readonly findsAllHoles = false,
  ) {
    const chunks = boundedCache<string, Promise<Buffer>>(cachedChunks);
    this.backup = {
      files: backup.files,
      index: (name) => backup.index(name),
      zeros: (length) => backup.zeros(length),
      chunk(digest) {
        const data = chunks.get(digest) ?? backup.chunk(digest);
        chunks.set(digest, data);
        return data;
      },
    };
    this.slices = new TimeSlices(signal);
    this.hasCatalog = backup.files.some(({ filename }) => filename === catalogFile);
  }

  async list(folder: string): Promise<FoundFile[] | undefined> {
    const entries = (await this.fromCatalog(folder)) ?? (await this.fromArchive(folder));
    if (!entries) return undefined;
    const found: FoundFile[] = [];
    for (const entry of entries.values()) {
      if (this.slices.isOver) await this.slices.next();
      const path = childOf(folder, entry.name);
      // As in `visitFiles`, the config is not a file of the container.
      if (configFiles.includes(path)) continue;
      if (path === configFolder && !(await this.list(path))?.length) continue;
      found.push(foundFile(entry.name, entry.type === 'hardlink' ? await this.linkTarget(path) : entry));
    }
    return found;
  }

  async read(paths: readonly string[], visit: MemberVisitor): Promise<void> {
    const { archive, contents } = await this.open();
    for (const path of paths) {
      // Lookup tables of other programs may be wrong, so only the archive itself can show that a path is missing.
      const item = await this.locate(path);
      const files = readPxar(archive, contents, item);
      const tar = new ByteReader(filesAsTar(this.filesAt(path, files), this.findsAllHoles));
      await visitFiles(readTar(tar), this.signal, visit);
    }
  }

  /** Yields the file at `path`, or the directory with its contents. */
  private async *filesAt(path: string, files: AsyncIterable<PxarFile>): AsyncGenerator<PxarFile> {
    for await (const file of files) {
      if (this.slices.isOver) await this.slices.next();
      if (path !== '' && !isWithin(file.entry.path, path)) continue;
      yield file;
      if (file.entry.path === path && file.entry.type !== 'folder') return;
    }
  }

  private async open(): Promise<{ archive: StoredStream; contents: StoredStream | undefined }> {
    this.streams ??= openPxar(this.backup);
    const [archive, contents] = (await this.streams) ?? [];
    if (!archive) throw damaged();
    return { archive, contents };
  }

  /** Returns undefined if the catalog lacks the directory, or is missing or unreadable. The archive then decides. */
  private async fromCatalog(folder: string): Promise<Folder | undefined> {
    if (!this.hasCatalog) return undefined;
    this.catalog ??= openStream(this.backup, catalogFile).then(
      (stream) => new CatalogReader(stream, 'root.pxar.didx', this.slices),
    );
    try {
      return await (await this.catalog).folder(folder);
    } catch {
      this.signal.throwIfAborted();
      this.hasCatalog = false;
      return undefined;
    }
  }

  /** Reads the start of each entry. That is cheap in a split archive, which has no catalog. */
  private async fromArchive(folder: string): Promise<Folder | undefined> {
    const table = await this.tableOf(folder);
    if (!table) return undefined;
    const items: PxarItem[] = [];
    for (let slot = 0; slot < table.count; slot++) items.push(await this.itemIn(table, slot, folder));
    const entries = new Map<string, ListedEntry>();
    for (const item of items.sort((a, b) => a.start - b.start)) {
      const entry = await this.entryOf(item);
      if (entry) entries.set(nameOf(entry.path), listed(entry));
    }
    return entries;
  }

  /** The catalog has neither the size nor the target of a hard link. */
  private async linkTarget(path: string): Promise<ListedEntry> {
    const link = (await this.entryOf(await this.locate(path)))?.link ?? '';
    const known = (await this.fromCatalog(parentOf(link)))?.get(nameOf(link));
    if (known) return known;
    const target = link === '' ? undefined : await this.entryOf(await this.locate(link));
    if (!target) throw missingLinkTarget(link);
    return listed(target);
  }

  /** Returns undefined for a socket. */
  private async entryOf(item: PxarItem | undefined): Promise<FileEntry | undefined> {
    const { archive, contents } = await this.open();
    if (item) for await (const { entry } of readPxar(archive, contents, item)) return entry;
    return undefined;
  }

  private async locate(path: string): Promise<PxarItem | undefined> {
    const { archive } = await this.open();
    if (path === '') return { start: 0, end: archive.size };
    const parent = parentOf(path);
    const table = await this.tableOf(parent);
    const hash = nameHash(encodeName(nameOf(path)));
    // The table is a binary search tree. Other names with the same hash can be on both sides.
    const slots = [0];
    for (let slot = slots.pop(); table && slot !== undefined; slot = slots.pop()) {
      if (slot >= table.count) continue;
      const item = await this.itemIn(table, slot, parent);
      if (item.hash === hash && (await this.entryOf(item))?.path === path) return item;
      if (hash <= item.hash) slots.push(2 * slot + 1);
      if (hash >= item.hash) slots.push(2 * slot + 2);
    }
    return undefined;
  }

  /** Returns undefined if the path is not a directory. */
  private async tableOf(folder: string): Promise<LookupTable | undefined> {
    if (this.tables.has(folder)) return this.tables.get(folder);
    const item = await this.locate(folder);
    const isFolder = folder === '' || (await this.entryOf(item))?.type === 'folder';
    const table = item && isFolder ? await this.tableAtEnd(item) : undefined;
    this.tables.set(folder, table);
    return table;
  }

  private async tableAtEnd({ start, end }: PxarItem): Promise<LookupTable> {
    if (end - start < itemBytes) throw damaged();
    const tail = await (await this.open()).archive.read(end - itemBytes, itemBytes);
    const length = Number(tail.readBigUInt64LE(16));
    const count = (length - recordHeader) / itemBytes - 1;
    if (tail.readBigUInt64LE(0) !== tailMarker || length > end - start || !Number.isInteger(count))
      throw damaged();
    return { start: end - length, count };
  }

  private async itemIn(
    table: LookupTable,
    slot: number,
    parent: string,
  ): Promise<PxarItem & { hash: bigint }> {
    if (this.slices.isOver) await this.slices.next();
    const { archive } = await this.open();
    const bytes = await archive.read(table.start + recordHeader + slot * itemBytes, itemBytes);
    const start = table.start - Number(bytes.readBigUInt64LE(8));
    // In a split archive, the length of a file may include its content, which is in the other stream.
    const end = Math.min(table.start, start + Number(bytes.readBigUInt64LE(16)));
    if (start < 0) throw damaged();
    return { hash: bytes.readBigUInt64LE(0), parent, start, end };
  }
}

const listed = ({ path, type, size, time }: FileEntry): ListedEntry => ({
  name: nameOf(path),
  type,
  size,
  time: time.seconds,
});
