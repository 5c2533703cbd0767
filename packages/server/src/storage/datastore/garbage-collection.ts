/**
 * Garbage collection of chunks that no backup references. It is safe to run during backups and does not rely
 * on timestamps:
 * 1. Move unreferenced chunks to a trash directory for this run, where readers and backups can still find
 *    them.
 * 2. Wait for the backups that are unfinished at that point, because they may rely on a trashed chunk. The
 *    wait may last until a later run. Abandoned backups (heartbeat.ts) are discarded instead, and inactive
 *    ones are kept like finished backups.
 * 3. Restore the chunks that an index references by then, and delete the rest.
 * Every step can be interrupted and repeated, and several tasks or nodes may collect at the same time.
 */
import { randomUUID } from 'node:crypto';
import type { Dirent } from 'node:fs';
import { mkdir, readdir, readFile, rename, rm, rmdir, stat } from 'node:fs/promises';
import { dirname, join, relative } from 'node:path';
import { writeFileAtomic } from '../../host/files.ts';
import { ChunkStore, gcMarkerFile } from './chunk-store.ts';
import { ignoreMissing } from './damage.ts';
import type { GarbageCollectionResult } from './datastore.ts';
import { DigestSet } from './digest-set.ts';
import { activityOf, heartbeatFile } from './heartbeat.ts';
import { manifestFile } from './manifest.ts';
import { isUnfinished, snapshotFolders } from './snapshots.ts';

/** File in each trash directory that records what the collection is waiting for. */
const waitingFile = 'waiting.json';

const digestPattern = /^[0-9a-f]{64}$/;
/** Backups can be read and written through symbolic links at these paths. */
const backupFolderPattern = /^(vm|ct)(\/\d+(\/[^/]+)?)?$/;

interface PendingCollection {
  /** Names of the backups that were unfinished when the chunks were trashed. */
  readonly backups: readonly string[];
  /** Temporary chunk files to delete once those backups have ended. */
  readonly files: readonly string[];
}

/**
 * Runs any pending garbage collection. This is cheap if no backup has been removed. If an index cannot be
 * read, rejects without deleting any chunks.
 */
export async function collectGarbage(root: string, signal?: AbortSignal): Promise<GarbageCollectionResult> {
  const store = new ChunkStore(root);
  let isRequested = await rm(join(root, gcMarkerFile)).then(
    () => true,
    () => false,
  );
  try {
    for (const collection of await store.collections()) {
      if (await readWaiting(join(store.trash, collection))) continue;
      isRequested = true;
      await revert(store, join(store.trash, collection));
    }
    const mayHaveWork = isRequested || (await store.collections()).length > 0;
    const discarded = mayHaveWork ? await discardAbandonedBackups(root) : [];
    if (isRequested || discarded.length > 0) await trashUnreferencedChunks(store, signal);
    const total = { chunks: 0, bytes: 0, waitsFor: [] as string[] };
    for (const collection of await store.collections()) {
      const { chunks, bytes, waitsFor } = await complete(store, collection, signal);
      total.chunks += chunks;
      total.bytes += bytes;
      total.waitsFor.push(...waitsFor);
    }
    return discarded.length > 0 ? { ...total, discarded } : total;
  } catch (error) {
    if (isRequested) await store.requestGarbageCollection();
    throw error;
  }
}

/** Returns undefined if the backup has been removed. */
async function readActivity(folder: string): Promise<ReturnType<typeof activityOf> | undefined> {
  const heartbeat = await readFile(join(folder, heartbeatFile)).catch(ignoreMissing);
  const modifiedMs = (await stat(folder).catch(ignoreMissing))?.mtimeMs;
  return modifiedMs === undefined ? undefined : activityOf(heartbeat, modifiedMs);
}

/** Returns the names of the discarded backups. */
async function discardAbandonedBackups(root: string): Promise<string[]> {
  const discarded: string[] = [];
  for (const name of await listUnfinishedBackups(root)) {
    const folder = join(root, name);
    if ((await readActivity(folder)) !== 'abandoned') continue;
    // After the rename, the backup can no longer write its manifest. It may have done so just before.
    const fenced = `${folder}.abandoned`;
    // A task may be removing the backup right now.
    if (!(await rename(folder, fenced).then(() => true, ignoreMissing))) continue;
    if (await stat(join(fenced, manifestFile)).catch(ignoreMissing)) await rename(fenced, folder);
    else {
      await rm(fenced, { recursive: true });
      discarded.push(name);
    }
  }
  return discarded;
}

async function trashUnreferencedChunks(store: ChunkStore, signal: AbortSignal | undefined): Promise<void> {
  const folder = join(store.trash, randomUUID());
  await mkdir(folder, { recursive: true, mode: 0o750 });
  const referenced = await digestsInUse(store.root, signal);
  const files: string[] = [];
  for (const group of (await readdir(store.chunks).catch(ignoreMissing)) ?? []) {
    signal?.throwIfAborted();
    for (const name of await readdir(join(store.chunks, group))) {
      const path = join(store.chunks, group, name);
      if (digestPattern.test(name)) {
        if (!referenced.has(name)) await rename(path, join(folder, name)).catch(ignoreMissing);
      } else if (name.includes('.tmp_')) files.push(`${group}/${name}`);
    }
  }
  await writeWaiting(store, folder, files);
}

/**
 * Records the backups that are currently unfinished, since they may rely on trashed chunks. Backups that
 * start later find those chunks in the trash themselves.
 */
async function writeWaiting(store: ChunkStore, folder: string, files: readonly string[]): Promise<void> {
  const waiting: PendingCollection = { backups: await listUnfinishedBackups(store.root), files };
  // If the directory is gone, another task has reverted this collection and started its own.
  await writeFileAtomic(join(folder, waitingFile), JSON.stringify(waiting)).catch(ignoreMissing);
}

/** Returns undefined if the collection is still moving chunks, or was interrupted while doing so. */
async function readWaiting(folder: string): Promise<PendingCollection | undefined> {
  const text = (await readFile(join(folder, waitingFile), 'utf8').catch(ignoreMissing)) ?? '';
  try {
    const waiting = JSON.parse(text) as PendingCollection;
    return Array.isArray(waiting.backups) && Array.isArray(waiting.files) ? waiting : undefined;
  } catch {
    return undefined;
  }
}

/**
 * Moves all chunks of a collection back. It cannot be completed instead: its task may still be moving chunks that
 * belong to backups which have not even started yet.
 */
async function revert(store: ChunkStore, folder: string): Promise<void> {
  for (const name of (await readdir(folder).catch(ignoreMissing)) ?? []) {
    if (digestPattern.test(name)) await restoreChunk(store, folder, name);
    else await rm(join(folder, name), { force: true });
  }
  // Never recursively, because more chunks may have arrived.
  await rmdir(folder).catch(() => {});
}

async function restoreChunk(store: ChunkStore, folder: string, digest: string): Promise<void> {
  const path = join(folder, digest);
  // A backup has stored the chunk again, possibly because the trashed file is incomplete.
  if (await store.makeDurable(digest)) return rm(path, { force: true });
  // Create the chunk's directory first. Otherwise the rename would fail as if the chunk were gone.
  await mkdir(dirname(store.path(digest)), { recursive: true, mode: 0o750 });
  await rename(path, store.path(digest)).catch(ignoreMissing);
}

async function complete(
  store: ChunkStore,
  name: string,
  signal?: AbortSignal,
): Promise<GarbageCollectionResult> {
  const folder = join(store.trash, name);
  const waiting = await readWaiting(folder);
  if (!waiting) return { chunks: 0, bytes: 0, waitsFor: [] };
  const stillUnfinished = new Set(await listUnfinishedBackups(store.root));
  const waitsFor = waiting.backups.filter((backup) => stillUnfinished.has(backup));
  if (waitsFor.length > 0) return { chunks: 0, bytes: 0, waitsFor };
  const referenced = await digestsInUse(store.root, signal);
  let [chunks, bytes] = [0, 0];
  for (const digest of (await readdir(folder).catch(ignoreMissing)) ?? []) {
    signal?.throwIfAborted();
    if (!digestPattern.test(digest)) continue;
    const path = join(folder, digest);
    if (referenced.has(digest)) await restoreChunk(store, folder, digest);
    else {
      bytes += (await stat(path).catch(ignoreMissing))?.size ?? 0;
      chunks++;
      await rm(path, { force: true });
    }
  }
  for (const file of waiting.files) await rm(join(store.chunks, file), { force: true });
  await rm(folder, { recursive: true, force: true });
  return { chunks, bytes, waitsFor: [] };
}

/** Omits inactive backups, because waiting for them would never end. */
async function listUnfinishedBackups(root: string): Promise<string[]> {
  const names: string[] = [];
  for (const name of await snapshotFolders(root))
    if ((await isUnfinished(root, name)) && (await readActivity(join(root, name))) !== 'inactive')
      names.push(name);
  return names;
}

/**
 * Returns the digests referenced by any index under `root`, including namespaces and host backups created by
 * other tools.
 */
async function digestsInUse(root: string, signal: AbortSignal | undefined): Promise<DigestSet> {
  const found = new DigestSet();
  const visit = async (folder: string): Promise<void> => {
    signal?.throwIfAborted();
    const entries: Dirent[] = (await readdir(folder, { withFileTypes: true }).catch(ignoreMissing)) ?? [];
    for (const entry of entries) {
      const path = join(folder, entry.name);
      if (entry.name.startsWith('.')) continue;
      if (entry.isDirectory()) await visit(path);
      // `stat` rejects if the link's target is missing, for example because its disk is not mounted.
      else if (entry.isSymbolicLink() && backupFolderPattern.test(relative(root, path))) {
        if ((await stat(path)).isDirectory()) await visit(path);
      } else if (/\.[fd]idx$/.test(entry.name)) {
        const file = await readFile(path).catch(ignoreMissing);
        if (file) found.addIndex(path, file);
      }
    }
  };
  await visit(root);
  return found;
}
