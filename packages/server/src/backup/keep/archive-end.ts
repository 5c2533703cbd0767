/**
 * Finds out whether an archive is whole. A removal relies only on an archive that this node has written or read in its
 * present state. Previews cannot wait for that, so they use the size and the format as hints.
 */
import type { Stats } from 'node:fs';
import { type FileHandle, open, readFile, stat } from 'node:fs/promises';
import { basename } from 'node:path';
import { readableSize } from '@ryokan/api/display/readable-size.ts';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import { compressionOf } from '../../host/archive-compression.ts';
import { errorCode } from '../../host/files.ts';
import type { BackupIndex } from '../../storage/backup-index/backup-index.ts';
import { isAllZeros } from '../../storage/copy/blocks/compare.ts';
import { backupLogOf } from '../../storage/core/backup-log.ts';
import { ignoreMissing } from '../../storage/datastore/damage.ts';
import { withDecompressed } from '../core/decompress.ts';
import { endsInZeros, readAt, readTail } from '../core/files/archive-tail.ts';
import { strategyFor } from '../strategies.ts';

/** An archive as this node has last written or read it. */
interface Verdict {
  readonly size: number;
  readonly mtimeMs: number;
  readonly isWhole: boolean;
}

export interface Archive {
  readonly path: string;
  /** The volume name of the archive. */
  readonly name: string;
  readonly index: BackupIndex | undefined;
}

export interface ReadOptions {
  readonly signal?: AbortSignal | undefined;
  readonly log?: ((line: Text) => void) | undefined;
}

type Ending = 'whole' | 'truncated' | 'unknown';

/** The entry may describe an earlier state of the file, so it must outlive the file's version. */
const anyVersion = '';
const headBytes = 4096;
/** A line for each smaller archive would only clutter the log. */
const minAnnouncedBytes = 32 * 1024 ** 2;
const tarBlockBytes = 512;
/** Following the blocks of zstd takes one read per block, so it is limited by the size of the archive. */
const maxWalkedBytes = 32 * 1024 ** 2;

const lastVerdict = ({ name, index }: Archive) => index?.lookup<Verdict>('size')(name, anyVersion);
const describes = (verdict: Verdict, { size, mtimeMs }: Stats) =>
  verdict.size === size && verdict.mtimeMs === mtimeMs;
const record = ({ name, index }: Archive, { size, mtimeMs }: Stats, isWhole: boolean) =>
  index?.record('size', name, anyVersion, { size, mtimeMs, isWhole } satisfies Verdict);

/** Saves the first prune from reading an archive that has just been written. */
export async function recordWholeArchive(archive: Archive): Promise<void> {
  record(archive, await stat(archive.path), true);
}

/** Reads the archive completely, unless it is known to be whole. Rejects if it cannot be read. */
export async function confirmWhole(archive: Archive, { signal, log }: ReadOptions): Promise<boolean> {
  await using file = await open(archive.path, 'r');
  const [before, last] = [await file.stat(), lastVerdict(archive)];
  if (last?.isWhole && describes(last, before)) return true;
  if ((await endingOf(file, before.size)) === 'truncated') return false;
  if (before.size >= minAnnouncedBytes)
    log?.(
      msg`[backup.readingArchive] reading '${basename(archive.path)}' (${readableSize(before.size)}) to confirm that it is complete, before older backups are removed`,
    );
  const isWhole = await withDecompressed(archive.path, signal, strategyFor(archive.name).readToEnd).then(
    () => true,
    (error: unknown) => {
      signal?.throwIfAborted();
      if (errorCode(error) && !(error instanceof RyokanError)) throw error;
      return false;
    },
  );
  record(archive, before, isWhole);
  return isWhole;
}

/** Returns true if the archive is known to be damaged, ends prematurely, or is smaller than it was. Reads little of it. */
export async function seemsTruncated(archive: Archive): Promise<boolean> {
  await using file = await open(archive.path, 'r');
  const [present, last] = [await file.stat(), lastVerdict(archive)];
  if (last && describes(last, present)) return !last.isWhole;
  const ending = await endingOf(file, present.size);
  if (ending !== 'unknown') return ending === 'truncated';
  return present.size < (last?.isWhole ? last.size : await minLoggedBytes(archive.path));
}

/** Returns the smallest size that the log's rounded figure allows, or 0. Proxmox VE writes `GB` for GiB. */
async function minLoggedBytes(path: string): Promise<number> {
  const logPath = backupLogOf(path);
  const log = logPath === path ? undefined : await readFile(logPath, 'utf8').catch(ignoreMissing);
  // An archive that the user has converted to another compression still has the log of the original.
  if (!log?.includes(`${basename(path)}'`)) return 0;
  const [, whole, decimals = '', prefix] =
    /archive file size: (\d+)(?:\.(\d+))? ?([KMGT]?)i?B/.exec(log) ?? [];
  if (whole === undefined) return 0;
  if (!prefix) return Number(whole);
  return (Number(`${whole}.${decimals}`) - 10 ** -decimals.length) * 1024 ** ('KMGT'.indexOf(prefix) + 1);
}

async function endingOf(file: FileHandle, size: number): Promise<Ending> {
  const compression = await compressionOf(file);
  // An interrupted, preallocated copy ends in zeros. A tar reader would accept them as file data and an end marker.
  if (await endsInZeros(file, size)) return 'truncated';
  if (compression === 'zst') return size <= maxWalkedBytes ? zstdEnding(file, size) : 'unknown';
  if (compression !== undefined) return 'unknown';
  // Both tar and VMA consist of whole blocks. Zeros at the end of a tar archive might also be the data of a file.
  if (size % tarBlockBytes !== 0) return 'truncated';
  if ((await readAt(file, 0, 4)).toString('latin1') === 'VMA\0') return 'unknown';
  return isAllZeros(await readTail(file, size, tarBlockBytes)) ? 'unknown' : 'truncated';
}

/** Follows the headers of frames and blocks (RFC 8878, section 3.1). */
async function zstdEnding(file: FileHandle, size: number): Promise<Ending> {
  let window = { start: 0, bytes: await readAt(file, 0, headBytes) };
  const numberAt = async (position: number, length: number) => {
    if (position + length > window.start + window.bytes.length)
      window = { start: position, bytes: await readAt(file, position, headBytes) };
    const offset = position - window.start;
    return offset + length > window.bytes.length ? undefined : window.bytes.readUIntLE(offset, length);
  };
  let [position, frames] = [0, 0];
  for (; position < size; frames++) {
    const [magic, descriptor] = [await numberAt(position, 4), await numberAt(position + 4, 1)];
    if (magic === undefined || descriptor === undefined) return 'truncated';
    if (magic >>> 4 === 0x184d2a5) {
      position += 8 + ((await numberAt(position + 4, 4)) ?? 0);
      continue;
    }
    if (magic !== 0xfd2fb528) return 'unknown';
    const isSingleSegment = (descriptor >> 5) & 1;
    const contentSizeBytes = [isSingleSegment, 2, 4, 8][descriptor >> 6] ?? 0;
    const dictionaryIdBytes = [0, 1, 2, 4][descriptor & 3] ?? 0;
    position += 5 + (1 - isSingleSegment) + dictionaryIdBytes + contentSizeBytes;
    for (let isLast = false; !isLast;) {
      const header = await numberAt(position, 3);
      if (header === undefined) return 'truncated';
      const isRun = ((header >> 1) & 3) === 1;
      position += 3 + (isRun ? 1 : header >> 3);
      isLast = (header & 1) === 1;
    }
    const hasChecksum = (descriptor & 4) !== 0;
    if (hasChecksum) position += 4;
  }
  if (position > size) return 'truncated';
  // An archive of several frames may have been cut between two of them.
  return frames === 1 ? 'whole' : 'unknown';
}
