/** Browses a tar backup. The first request scans and verifies the whole archive, and later ones use its index. */
import { open } from 'node:fs/promises';
import { crc32 } from 'node:zlib';
import { compressionOf } from '../../../host/archive-compression.ts';
import { ByteReader } from '../../../util/byte-reader.ts';
import { parentOf } from '../../../util/file-name.ts';
import { tarEnd } from '../../../util/tar.ts';
import { readTar } from '../../../util/tar-stream/tar-reader.ts';
import { TimeSlices } from '../../../util/time-slices.ts';
import type { FoundFile } from '../../core/files/found-file.ts';
import { scanOnce } from '../../core/files/scan-cache.ts';
import type { BackupSource } from '../../core/source.ts';
import { archiveMembers } from '../archive-members.ts';
import { openStream, tarStreamFile } from '../stored-files.ts';
import { type BackupTree, foundFile, type MemberVisitor, missingLinkTarget, nameOf } from './backup-tree.ts';
import { readArchiveFile, visitFiles } from './scan.ts';
import { type ByteRange, checkedBlockBytes, type IndexedEntry, TarIndex } from './tar-index.ts';

export async function openTarTree(backup: BackupSource, signal: AbortSignal): Promise<BackupTree> {
  const index = await scanOnce(backup, 'archive', signal, () => scanArchive(backup, signal));
  return {
    list: (folder) => list(index, folder, new TimeSlices(signal)),
    read: (paths, visit) => read(backup, index, paths, signal, visit),
  };
}

async function scanArchive(backup: BackupSource, signal: AbortSignal): Promise<TarIndex> {
  const index = new TarIndex();
  const work = async (source: AsyncIterable<Buffer>) => {
    const bytes = new ByteReader(index.withChecksums(source));
    await visitFiles(archiveMembers(bytes), signal, (member) => index.add(member));
  };
  if (typeof backup === 'string') await readArchiveFile(backup, signal, (bytes) => work(bytes.rest()));
  else await readFrom(backup, 0, signal, work);
  return index;
}

async function list(index: TarIndex, folder: string, slices: TimeSlices): Promise<FoundFile[] | undefined> {
  if (!index.hasFolder(folder)) return undefined;
  const folders = new Map<string, Map<string, IndexedEntry>>();
  const entriesIn = async (path: string) => {
    const known = folders.get(path);
    if (known) return known;
    const entries = new Map<string, IndexedEntry>();
    for (const entry of index.entriesIn(path)) {
      if (slices.isOver) await slices.next();
      entries.set(entry.name, entry);
    }
    folders.set(path, entries);
    return entries;
  };
  const found: FoundFile[] = [];
  for (const entry of (await entriesIn(folder)).values()) {
    if (slices.isOver) await slices.next();
    const { name, type, link } = entry;
    const target = type === 'hardlink' ? (await entriesIn(parentOf(link))).get(nameOf(link)) : entry;
    if (!target) throw missingLinkTarget(link);
    found.push(foundFile(name, target));
  }
  return found;
}

async function read(
  backup: BackupSource,
  index: TarIndex,
  paths: readonly string[],
  signal: AbortSignal,
  visit: MemberVisitor,
): Promise<void> {
  const slices = new TimeSlices(signal);
  let [start, end] = [Number.POSITIVE_INFINITY, 0];
  for (const path of paths) {
    if (slices.isOver) await slices.next();
    const range = index.rangeOf(path);
    if (range) [start, end] = [Math.min(start, range.start), Math.max(end, range.end)];
  }
  if (start >= end) return;
  const wanted = new Set(paths);
  const isWanted = (path: string): boolean => wanted.has(path) || (path !== '' && isWanted(parentOf(path)));
  await readFrom(backup, start - (start % checkedBlockBytes), signal, (source) =>
    visitFiles(readTar(new ByteReader(verified(source, index, { start, end })), true), signal, (member) =>
      isWanted(member.entry.path) ? visit(member) : undefined,
    ),
  );
}

/** Yields the range as an archive of its own. `source` must begin with the block in which the range starts. */
async function* verified(
  source: AsyncIterable<Buffer>,
  { checksums }: TarIndex,
  { start, end }: ByteRange,
): AsyncGenerator<Buffer> {
  const bytes = new ByteReader(source);
  for (let offset = start - (start % checkedBlockBytes); offset < end; offset += checkedBlockBytes) {
    const block = await bytes.read(checkedBlockBytes);
    if (crc32(block) !== checksums[offset / checkedBlockBytes])
      throw new Error('the archive is damaged or has changed');
    yield block.subarray(Math.max(0, start - offset), end - offset);
  }
  yield tarEnd;
}

/** Passes the tar stream from `offset` on to `work`, which need not read all of it. */
async function readFrom(
  backup: BackupSource,
  offset: number,
  signal: AbortSignal,
  work: (source: AsyncIterable<Buffer>) => Promise<void>,
): Promise<void> {
  if (typeof backup !== 'string') {
    const stream = await openStream(backup, tarStreamFile);
    return work(stream.pieces(offset, stream.size - offset));
  }
  const file = await open(backup, 'r');
  try {
    if ((await compressionOf(file)) === undefined)
      return await work(file.createReadStream({ start: offset, highWaterMark: checkedBlockBytes }));
  } finally {
    await file.close();
  }
  // A compressed stream can only be decoded from its start.
  const done = new AbortController();
  await readArchiveFile(backup, AbortSignal.any([signal, done.signal]), async (bytes) => {
    await bytes.skip(offset);
    await work(bytes.rest());
    done.abort();
  }).catch((error: unknown) => {
    if (!done.signal.aborted) throw error;
  });
}
