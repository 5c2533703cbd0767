/** Reads all of a deduplicated backup. Corrupt chunks are quarantined, so that the next backup stores them again. */
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { withPooledBuffer } from '../../host/native/buffer-pool.ts';
import { mapConcurrent } from '../../util/map-concurrent.ts';
import { unlessDamaged } from './damage.ts';
import type { StoredBackup } from './datastore.ts';
import { chunkConcurrency } from './datastore.ts';
import { digestsIn } from './index-file.ts';

const maxDownloads = 4;

export interface VerifyOptions {
  /** UPID of the verification task, recorded with the result. */
  readonly upid: string;
  readonly signal: AbortSignal;
  readonly onProgress: (fraction: number) => void;
  readonly onDamagedChunk?: (digest: string) => void;
}

/**
 * Returns the names of the damaged files and records the result with the backup. If a read fails or the key
 * is missing, the backup may still be intact, so the function rejects without changing anything.
 */
export async function verifyBackup(
  backup: StoredBackup,
  { upid, signal, onProgress, onDamagedChunk }: VerifyOptions,
): Promise<string[]> {
  const { files } = backup;
  const damagedFiles: string[] = [];
  const damagedChunks = new Set<string>();
  for (const [number, { filename }] of files.entries()) {
    const isIntact = async () => {
      if (filename.endsWith('.blob'))
        return (await backup.blob(filename.slice(0, -'.blob'.length))) !== undefined;
      const index = await backup.index(filename);
      const found = await findDamagedChunks(backup, index, signal, (part) =>
        onProgress((number + part) / files.length),
      );
      for (const digest of found) damagedChunks.add(digest);
      return found.length === 0;
    };
    const result = await isIntact()
      .catch(unlessDamaged)
      .catch((error: unknown) => {
        signal.throwIfAborted();
        throw readFailure(filename, error);
      });
    signal.throwIfAborted();
    if (!result) damagedFiles.push(filename);
  }
  for (const digest of damagedChunks) onDamagedChunk?.(digest);
  // The quarantine comes first: it is what stops new backups from reusing the chunks.
  // A verification can take hours, so each chunk is read once more. A backup may have replaced it since.
  for (const digest of damagedChunks) await quarantineIfDamaged(backup, digest);
  await backup.noteVerification?.(damagedFiles.length === 0 ? 'ok' : 'failed', upid);
  return damagedFiles;
}

/**
 * Returns a function that reports whether a backup needs a suspect chunk that is still damaged. It reads the indexes,
 * and each suspect chunk once for all backups.
 */
export function suspectChunkCheck(
  isSuspect: (digest: string) => boolean,
  signal: AbortSignal,
): (backup: StoredBackup) => Promise<boolean> {
  const results = new Map<string, Promise<boolean | undefined>>();
  return async (backup) => {
    for (const { filename } of backup.files) {
      if (filename.endsWith('.blob')) continue;
      const index = await backup.index(filename).catch(unlessDamaged);
      if (!index) return true;
      for (const bytes of digestsIn(index)) {
        const digest = bytes.toString('hex');
        if (!isSuspect(digest)) continue;
        signal.throwIfAborted();
        if (!results.has(digest)) results.set(digest, isChunkIntact(backup, digest));
        if (!(await results.get(digest))) return true;
      }
    }
    return false;
  };
}

/** Reads a chunk that was found damaged once more, and moves it to quarantine if it still is. */
export async function quarantineIfDamaged(backup: StoredBackup, digest: string): Promise<void> {
  if (!(await isChunkIntact(backup, digest))) await backup.condemn?.(digest);
}

function readFailure(filename: string, cause: unknown): RyokanError {
  // The error for a missing key already says what to do.
  if (cause instanceof RyokanError && cause.code === 'unsupported') return cause;
  return new RyokanError(
    'failed',
    msg`[backup.verifyUnreadable] the backup could not be verified because reading '${filename}' failed: ${textOf(cause)}. Nothing was changed. Check the storage, then verify the backup again`,
    { cause },
  );
}

const isChunkIntact = (backup: StoredBackup, digest: string): Promise<boolean | undefined> =>
  withPooledBuffer((memory) => backup.chunk(digest, memory).then(() => true, unlessDamaged));

async function findDamagedChunks(
  backup: StoredBackup,
  index: Buffer,
  signal: AbortSignal,
  onProgress: (fraction: number) => void,
): Promise<string[]> {
  const digests = [...new Set([...digestsIn(index)].map((digest) => digest.toString('hex')))];
  const damaged: string[] = [];
  let done = 0;
  await mapConcurrent(digests.length, await chunkConcurrency(backup, maxDownloads), async (number) => {
    signal.throwIfAborted();
    const digest = digests[number] as string;
    const isIntact = () => isChunkIntact(backup, digest);
    // A second read rules out corruption in transit.
    if (!(await isIntact()) && !(await isIntact())) damaged.push(digest);
    onProgress(++done / digests.length);
  });
  return damaged;
}
