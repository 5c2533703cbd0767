/**
 * Reuses the unchanged parts of a container's previous archive in a new backup.
 *
 * The resulting archive is the same as if every file had been read.
 */
import { type FileHandle, mkdir, open, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { deflateRaw, inflateRaw } from 'node:zlib';
import { DamageError } from '../../../storage/datastore/damage.ts';
import type { StoredBackup } from '../../../storage/datastore/datastore.ts';
import { DynamicIndex } from '../../../storage/datastore/index-file.ts';
import { StoredStream } from '../../../storage/datastore/stored-stream.ts';
import type { StreamWriter } from '../../../storage/datastore/stream.ts';
import { quarantineIfDamaged } from '../../../storage/datastore/verify.ts';
import { excludeRules, lostAndFoundPatterns } from '../excludes.ts';
import type { LastArchive } from '../pxar/writer.ts';
import { type JournalItemWithOffset, JournalWriter, journalName, readJournal } from './journal.ts';
import {
  Cursor,
  findUnchanged,
  isBefore,
  type ListedPart,
  type UnchangedPart,
  writeNames,
} from './unchanged.ts';

/** Name of the file that lists the paths for tar to read. */
export const namesFile = 'names';

/** Assumed resolution of file system timestamps and of the clock they are compared with, in ns. */
const timestampResolutionNs = 1_000_000_000n;

export interface PreviousArchiveStreams {
  readonly archive: StoredStream;
  /** Reads the journal from memory, because a suspended container must not wait for the backup storage. */
  journal(): AsyncIterable<Buffer>;
  /** Reads a chunk. If that fails, reports the error and moves a damaged chunk to quarantine. */
  isReadable(digest: string): Promise<boolean>;
}

/**
 * Opens the archive and journal of a backup. Returns undefined if the backup lacks the archive or a journal
 * that is usable with these exclude patterns and this ID mapping. The whole journal is read in advance, because a
 * backup that has begun to skip files cannot do without it.
 */
export async function lastArchiveIn(
  backup: StoredBackup,
  name: string,
  exclude: readonly string[],
  onUnreadable: (error: unknown, file: 'journal' | 'archive') => void = () => {},
  idMapping?: string,
): Promise<PreviousArchiveStreams | undefined> {
  const has = (file: string) => backup.files.some(({ filename }) => filename === `${file}.didx`);
  if (!has(name) || !has(journalName)) return undefined;
  const damaged = new Set<string>();
  const chunk = (digest: string) =>
    backup.chunk(digest).catch((error: unknown) => {
      if (error instanceof DamageError) damaged.add(digest);
      throw error;
    });
  const stream = async (file: string) =>
    new StoredStream(
      { chunk, zeros: (length) => backup.zeros(length) },
      DynamicIndex.decode(await backup.index(`${file}.didx`)),
    );
  const isReadable = (digest: string) =>
    backup.chunk(digest).then(
      () => true,
      async (error: unknown) => {
        onUnreadable(error, 'archive');
        if (error instanceof DamageError) await quarantineIfDamaged(backup, digest);
        return false;
      },
    );
  try {
    const [archive, journal] = [await stream(name), await loadIntoMemory(await stream(journalName))];
    let end: number | undefined;
    for await (const item of readJournal(journal(), exclude, idMapping)) end = item.start + item.length;
    if (end === undefined) return undefined;
    if (end !== archive.size) throw new Error('the journal does not match the archive');
    return { archive, journal, isReadable };
  } catch (error) {
    onUnreadable(error, 'journal');
    // The new journal may have the same content, and must not reuse the damaged chunk.
    for (const digest of damaged) await quarantineIfDamaged(backup, digest);
    return undefined;
  }
}

async function loadIntoMemory(stream: StoredStream): Promise<() => AsyncIterable<Buffer>> {
  const pieces: Buffer[] = [];
  for await (const piece of stream.pieces(0, stream.size))
    pieces.push(await promisify(deflateRaw)(piece, { level: 1 }));
  return async function* () {
    for (const piece of pieces) yield await promisify(inflateRaw)(piece);
  };
}

export class ContainerChanges implements LastArchive {
  /** Number of bytes reused from the previous archive. */
  unchanged = 0;
  /** Number of files and directories that `.pxarexclude` files exclude. */
  excluded = 0;
  private readonly settled = BigInt(Date.now()) * 1_000_000n - timestampResolutionNs;
  private readonly journal: JournalWriter;
  private parts: ListedPart[] = [];
  private names = '';
  /** The fingerprints that `find` took. They are kept in a file, because there may be millions. */
  private scan: { readonly file: FileHandle; readonly cursor: Cursor } | undefined;
  private old: AsyncIterator<JournalItemWithOffset> | undefined;

  /** Must be constructed before the container is suspended or snapshotted. */
  constructor(
    private readonly last: PreviousArchiveStreams | undefined,
    private readonly exclude: readonly string[],
    private readonly output: StreamWriter,
    journal: StreamWriter,
    private readonly idMapping?: string,
  ) {
    this.journal = new JournalWriter(journal, exclude, idMapping);
  }

  /**
   * Writes the paths of the changed files under `root` to a file in `folder`, and takes the fingerprints for the
   * new journal. The files must be in the state that is archived. A fingerprint taken at any other time could
   * belong to another file, because renaming a directory does not change the timestamps of the files in it.
   * Does not access the backup storage. `confirm` must follow, and both may be repeated.
   */
  async find(root: string, folder: string, signal: AbortSignal, minPartBytes?: number): Promise<void> {
    await this.close();
    this.excluded = 0;
    this.names = join(folder, namesFile);
    await mkdir(folder, { mode: 0o755, recursive: true });
    const scanPath = join(folder, 'fingerprints');
    const file = await open(scanPath, 'w+', 0o600);
    this.scan = { file, cursor: new Cursor(readJournal(contentOf(file), [])) };
    await rm(scanPath);
    const fingerprints = new JournalWriter({ write: (bytes) => file.writeFile(bytes) }, []);
    const exclude = excludeRules([...this.exclude, ...(await lostAndFoundPatterns(root))]);
    const options = {
      settled: this.settled,
      exclude,
      fingerprints,
      signal,
      minPartBytes,
      onExcluded: () => void this.excluded++,
    };
    this.parts = await findUnchanged(root, this.readLast(), this.names, options);
    await this.dropUnreadableParts();
    await fingerprints.finish();
    await this.scan.cursor.step();
    this.old = this.readLast();
  }

  async note(path: string | undefined, length: number): Promise<boolean> {
    if (path === undefined) {
      await this.journal.add({ facts: '', length });
      return false;
    }
    const facts = (await this.scan?.cursor.take(path))?.facts ?? '';
    await this.journal.add({ path, length, facts });
    // A file with hard links never has a fingerprint.
    return facts === '';
  }

  next(path: string | undefined): UnchangedPart | undefined {
    const [first] = this.parts;
    if (!first || (path !== undefined && !isBefore(first.first, path))) return undefined;
    return this.parts.shift();
  }

  async *items({ start, end }: UnchangedPart): AsyncGenerator<JournalItemWithOffset> {
    while (this.old) {
      const { done, value } = await this.old.next();
      if (done) break;
      if (value.start < start) continue;
      await this.journal.add(value);
      yield value;
      if (value.start + value.length >= end) return;
    }
    throw new Error('the notes of the last backup are too short');
  }

  async copy({ start, end }: UnchangedPart): Promise<void> {
    if (this.last) await this.output.copy(this.last.archive, start, end - start);
  }

  finish(): Promise<void> {
    return this.journal.finish();
  }

  async close(): Promise<void> {
    await this.scan?.file.close();
  }

  /**
   * Checks the chunks that a part covers only partly, which `copy` must read. If one is unreadable, adds the files of
   * its parts to the list for tar and returns false.
   */
  async confirm(signal: AbortSignal): Promise<boolean> {
    const partial = this.parts.flatMap((part) =>
      this.piecesOf(part).flatMap(({ digest, isWhole }) => (isWhole ? [] : digest)),
    );
    for (const digest of new Set(partial)) {
      signal.throwIfAborted();
      if (!(await this.last?.isReadable(digest))) this.output.unreadable.add(digest);
    }
    return !(await this.dropUnreadableParts());
  }

  /** Returns true if there were any. */
  private async dropUnreadableParts(): Promise<boolean> {
    const count = this.parts.length;
    this.parts = this.parts.filter(
      (part) => !this.piecesOf(part).some(({ digest }) => this.output.unreadable.has(digest)),
    );
    this.unchanged = this.parts.reduce((sum, { start, end }) => sum + end - start, 0);
    if (this.parts.length === count) return false;
    await writeNames(this.names, this.parts);
    return true;
  }

  private piecesOf({ start, end }: UnchangedPart) {
    return [...(this.last?.archive.chunksIn(start, end - start) ?? [])];
  }

  private readLast(): AsyncGenerator<JournalItemWithOffset> {
    return readJournal(this.last?.journal() ?? emptyStream(), this.exclude, this.idMapping);
  }
}

async function* contentOf(file: FileHandle): AsyncGenerator<Buffer> {
  for (let position = 0; ;) {
    const { buffer, bytesRead } = await file.read({ buffer: Buffer.allocUnsafe(256 * 1024), position });
    if (bytesRead === 0) return;
    position += bytesRead;
    yield buffer.subarray(0, bytesRead);
  }
}

async function* emptyStream(): AsyncGenerator<Buffer> {}
