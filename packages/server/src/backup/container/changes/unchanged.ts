/**
 * Finds the parts of a container's tree that are unchanged since the last backup. Adjacent unchanged files
 * and directories are merged into ranges that are as long as possible and are copied from the previous
 * archive. tar reads everything else.
 */

import { type BigIntStats, lstatSync } from 'node:fs';
import { type FileHandle, lstat, open, readdir } from 'node:fs/promises';
import { run } from '../../../host/process/exec.ts';
import { nameFromLatin1, nameToLatin1 } from '../../../util/file-name.ts';
import { mapSyncFirst, syncFirstBatchSize } from '../../../util/sync-first.ts';
import { fileFingerprint, type JournalItemWithOffset, type JournalWriter, typeOf } from './journal.ts';
import { type ExcludeRule, excludeFileName, isExcluded, readExcludeFile } from './pxar-exclude.ts';

/** A byte range of the previous archive. */
export interface UnchangedPart {
  /** Path of the first item in the range. */
  readonly first: string;
  readonly start: number;
  readonly end: number;
}

/** An unchanged part together with its byte range in the list of all paths. */
export interface ListedPart extends UnchangedPart {
  readonly from: number;
  readonly to: number;
}

/**
 * Default for the minimum size of a reused part. Below this size, rereading the files costs no more than the overhead of
 * reusing a part.
 */
const defaultMinPartBytes = 4 * 1024 ** 2;
const listBytesPerWrite = 256 * 1024;

export interface SearchOptions {
  /** See `fileFingerprint`. */
  readonly settled: bigint;
  /** Receives the fingerprint of every file, in archive order. */
  readonly fingerprints: JournalWriter;
  readonly signal: AbortSignal;
  /** The exclude patterns of the backup. A `.pxarexclude` file cannot override them. */
  readonly exclude?: readonly ExcludeRule[];
  readonly minPartBytes?: number | undefined;
  /** Called for each file or directory that a `.pxarexclude` file excludes. */
  readonly onExcluded?: () => void;
}

/**
 * Writes the NUL-terminated paths that tar must read to the file `names`. Returns the unchanged parts in
 * archive order.
 */
export async function findUnchanged(
  root: string,
  journal: AsyncIterator<JournalItemWithOffset>,
  names: string,
  options: SearchOptions,
): Promise<ListedPart[]> {
  const all = await open(`${names}.all`, 'w', 0o600);
  const parts = await new Search(nameToLatin1(root), new Cursor(journal), all, options)
    .all()
    .finally(() => all.close());
  await writeNames(names, parts);
  return parts;
}

/** Writes the paths that `findUnchanged` has found to the file `names`, except for those in `parts`. */
export async function writeNames(names: string, parts: readonly ListedPart[]): Promise<void> {
  await using all = await open(`${names}.all`, 'r');
  await using wanted = await open(names, 'w', 0o644);
  let place = 0;
  for (const { from, to } of parts) {
    await copyBytes(all, place, from, wanted);
    place = to;
  }
  await copyBytes(all, place, (await all.stat()).size, wanted);
}

async function copyBytes(source: FileHandle, from: number, to: number, target: FileHandle): Promise<void> {
  const buffer = Buffer.allocUnsafe(Math.min(1024 ** 2, to - from));
  for (let place = from; place < to;) {
    const { bytesRead } = await source.read(buffer, 0, Math.min(buffer.length, to - place), place);
    if (bytesRead === 0) throw new Error('the list of files is too short');
    await target.writeFile(buffer.subarray(0, bytesRead));
    place += bytesRead;
  }
}

/** Compares paths in archive order, in which a directory's contents come before its next sibling. */
export function isBefore(path: string, other: string): boolean {
  const key = (text: string) => nameToLatin1(text).replaceAll('/', '\0');
  return key(path) < key(other);
}

/** Iterates over a journal in step with a tree walk. Call `step` once to read the first item. */
export class Cursor {
  next: JournalItemWithOffset | undefined;
  private isOpen = true;

  constructor(private readonly items: AsyncIterator<JournalItemWithOffset>) {}

  async step(): Promise<void> {
    const { done, value } = this.isOpen ? await this.items.next() : { done: true, value: undefined };
    this.isOpen = !done;
    this.next = done ? undefined : value;
  }

  /**
   * Advances to `path`, then consumes and returns its item. Returns undefined if the journal has no such
   * item.
   */
  async take(path: string): Promise<JournalItemWithOffset | undefined> {
    const isPassed = (other: string | undefined) =>
      other === undefined || (other !== path && isBefore(other, path));
    while (this.next && isPassed(this.next.path)) await this.step();
    const found = this.next;
    if (found?.path !== path) return undefined;
    await this.step();
    return found;
  }
}

/** Walks the tree. Its paths are Latin-1 strings with one character per byte, so they sort in byte order. */
class Search {
  /** Current length of the list of all paths, in bytes. */
  private listed = 0;
  private unwritten = '';
  private readonly parts: ListedPart[] = [];

  constructor(
    private readonly root: string,
    private readonly last: Cursor,
    private readonly list: FileHandle,
    private readonly options: SearchOptions,
  ) {}

  async all(): Promise<ListedPart[]> {
    await this.last.step();
    const stats = await lstat(this.locate(''), { bigint: true });
    await syncFileSystem(this.locate(''));
    // The root has no name in an archive and is always rewritten.
    this.note('.');
    await this.last.take('');
    await this.options.fingerprints.add({
      path: '',
      facts: fileFingerprint(stats, this.options.settled),
      length: 0,
    });
    this.keep((await this.scanDirectory('', stats, [])).parts);
    await this.flush();
    return this.parts.sort((a, b) => a.from - b.from);
  }

  /** Visits a file or directory and returns it as a single part if nothing in it has changed. */
  private async visit(
    path: string,
    stats: BigIntStats,
    device: bigint,
    rules: readonly ExcludeRule[],
  ): Promise<ListedPart | undefined> {
    const from = this.listed;
    this.note(`./${path}`);
    const first = nameFromLatin1(path);
    const known = await this.last.take(first);
    const facts = fileFingerprint(stats, this.options.settled);
    const isSame = known !== undefined && facts !== '' && known.facts === facts;
    await this.options.fingerprints.add(isSame ? known : { path: first, facts, length: 0 });
    const end = known ? known.start + known.length : 0;
    if (!stats.isDirectory())
      return isSame ? { first, start: known.start, end, from, to: this.listed } : undefined;
    if (stats.dev !== device) await syncFileSystem(this.locate(path));
    const { parts, isWhole } = await this.scanDirectory(path, stats, rules);
    const [only] = parts;
    const behind = this.last.next;
    const isComplete = isSame && isWhole && parts.length <= 1 && (only === undefined || only.start === end);
    if (isComplete && behind?.path === undefined && behind?.start === (only?.end ?? end)) {
      await this.last.step();
      return { first, start: known.start, end: behind.start + behind.length, from, to: this.listed };
    }
    this.keep(parts);
    return undefined;
  }

  /** Returns the unchanged parts of a directory and whether they cover all its entries. */
  private async scanDirectory(
    folder: string,
    { dev }: BigIntStats,
    inherited: readonly ExcludeRule[],
  ): Promise<{ readonly parts: ListedPart[]; readonly isWhole: boolean }> {
    this.options.signal.throwIfAborted();
    const prefix = folder && `${folder}/`;
    const names = (await readdir(this.locate(folder), { encoding: 'latin1' })).sort();
    const rules = names.includes(excludeFileName)
      ? [...inherited, ...(await readExcludeFile(this.locate(prefix + excludeFileName), folder))]
      : inherited;
    const parts: ListedPart[] = [];
    let isWhole = true;
    for (let place = 0; place < names.length; place += syncFirstBatchSize) {
      const paths = names.slice(place, place + syncFirstBatchSize).map((name) => prefix + name);
      const found = await lstatAll(paths.map((path) => this.locate(path)));
      if (this.unwritten.length >= listBytesPerWrite) await this.flush();
      for (const [index, stats] of found.entries()) {
        const type = typeOf(stats);
        if (type === undefined) continue;
        const path = paths[index] as string;
        const isExcludedBy = (list: readonly ExcludeRule[]) =>
          list.length > 0 && isExcluded(list, path, type === 'folder');
        if (isExcludedBy(this.options.exclude ?? [])) continue;
        if (isExcludedBy(rules)) {
          this.options.onExcluded?.();
          continue;
        }
        const part = await this.visit(path, stats, dev, rules);
        const last = parts.at(-1);
        if (!part) isWhole = false;
        else if (last?.end === part.start && last.to === part.from)
          Object.assign(last, { end: part.end, to: part.to });
        else parts.push(part);
      }
    }
    return { parts, isWhole };
  }

  private keep(parts: readonly ListedPart[]): void {
    const { minPartBytes = defaultMinPartBytes } = this.options;
    for (const part of parts) if (part.end - part.start >= minPartBytes) this.parts.push(part);
  }

  private locate(path: string): Buffer {
    return Buffer.from(path === '' ? this.root : `${this.root}/${path}`, 'latin1');
  }

  /** Appends to the list of all paths. */
  private note(path: string): void {
    this.unwritten += `${path}\0`;
    this.listed += path.length + 1;
  }

  private async flush(): Promise<void> {
    await this.list.writeFile(this.unwritten, 'latin1');
    this.unwritten = '';
  }
}

const lstatAll = (paths: readonly Buffer[]): Promise<BigIntStats[]> =>
  mapSyncFirst(
    paths,
    (path) => lstatSync(path, { bigint: true }),
    (path) => lstat(path, { bigint: true }),
  );

/**
 * Syncs the file system, so that later writes through memory mappings are detected. Such a write updates the
 * file's timestamp only if it is the first write since the page was flushed.
 */
async function syncFileSystem(path: Buffer): Promise<void> {
  // Pass the open directory, because Node.js can only pass UTF-8 in arguments.
  const folder = await open(path, 'r');
  await run('sync', ['--file-system', '/proc/self/fd/3'], { files: [folder.fd] }).finally(() =>
    folder.close(),
  );
}
