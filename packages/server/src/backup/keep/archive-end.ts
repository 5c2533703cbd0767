/** Detects an archive that has lost its end, without decompressing it. */
import { hash } from 'node:crypto';
import { type FileHandle, open, readFile } from 'node:fs/promises';
import { basename } from 'node:path';
import { compressionOf } from '../../host/archive-compression.ts';
import type { BackupIndex } from '../../storage/backup-index/backup-index.ts';
import { backupLogOf } from '../../storage/core/backup-log.ts';
import { ignoreMissing } from '../../storage/datastore/damage.ts';

/** An archive as this node last accepted it. */
interface Accepted {
  readonly size: number;
  readonly headDigest: string;
  readonly tailDigest?: string;
}

type Ending = 'whole' | 'truncated' | 'unknown';

/** The entry describes an earlier state of the file, so it must outlive the file's version. */
const anyVersion = '';
const headBytes = 4096;
/** More than the 10 KiB of zeros with which some programs pad a compressed stream. */
const tailBytes = 16 * 1024;
const tarBlockBytes = 512;
/** Following the blocks of zstd takes one read per block, so it is limited by the size of the archive. */
const maxWalkedBytes = { routine: 32 * 1024 ** 2, afterShrinking: 2 * 1024 ** 3 };

/**
 * Returns true if the archive ends prematurely, or if it is smaller than its log or the index says and nothing shows
 * that another archive has replaced it. Otherwise records its size. `name` is its volume name.
 */
export async function isTruncated(
  path: string,
  name: string,
  index: BackupIndex | undefined,
): Promise<boolean> {
  const file = await open(path, 'r');
  try {
    const present = await describe(file);
    const { size, headDigest } = present;
    const accepted = index?.lookup<Accepted>('size')(name, anyVersion);
    // A copy that was interrupted after allocating its whole size differs only in its end.
    if (accepted?.size === size && accepted.headDigest === headDigest && accepted.tailDigest)
      return accepted.tailDigest !== present.tailDigest;
    const hasShrunk = size < (accepted?.size ?? (await minLoggedBytes(path)));
    const ending = await endingOf(file, size, maxWalkedBytes[hasShrunk ? 'afterShrinking' : 'routine']);
    const isReplaced = accepted !== undefined && size >= headBytes && accepted.headDigest !== headDigest;
    if (ending === 'truncated' || (ending === 'unknown' && hasShrunk && !isReplaced)) return true;
    index?.record('size', name, anyVersion, present);
    return false;
  } finally {
    await file.close();
  }
}

/** Records the exact size of an archive that has just been written, because its log only has a rounded one. */
export async function recordWholeArchive(path: string, name: string, index: BackupIndex): Promise<void> {
  const file = await open(path, 'r');
  try {
    index.record('size', name, anyVersion, await describe(file));
  } finally {
    await file.close();
  }
}

async function describe(file: FileHandle): Promise<Accepted> {
  const { size } = await file.stat();
  const digestOf = async (bytes: Promise<Buffer>) => hash('sha256', await bytes, 'base64');
  return {
    size,
    headDigest: await digestOf(readAt(file, 0, headBytes)),
    tailDigest: await digestOf(readTail(file, size, tailBytes)),
  };
}

const readTail = (file: FileHandle, size: number, length: number): Promise<Buffer> =>
  readAt(file, Math.max(0, size - length), length);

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

async function endingOf(file: FileHandle, size: number, maxBytes: number): Promise<Ending> {
  const compression = await compressionOf(file);
  const isVma = (await readAt(file, 0, 4)).toString('latin1') === 'VMA\0';
  // These formats store no long run of zeros.
  if (
    (compression !== undefined || isVma) &&
    (await readTail(file, size, tailBytes)).every((byte) => byte === 0)
  )
    return 'truncated';
  if (compression === 'zst') return size <= maxBytes ? zstdEnding(file, size) : 'unknown';
  if (compression !== undefined) return 'unknown';
  // Both tar and VMA consist of whole blocks. Zeros at the end of a tar archive might also be the data of a file.
  if (size % tarBlockBytes !== 0) return 'truncated';
  if (isVma) return 'unknown';
  const last = await readTail(file, size, tarBlockBytes);
  return last.some((byte) => byte !== 0) ? 'truncated' : 'unknown';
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

async function readAt(file: FileHandle, position: number, length: number): Promise<Buffer> {
  const { buffer, bytesRead } = await file.read(Buffer.allocUnsafe(length), 0, length, position);
  return buffer.subarray(0, bytesRead);
}
