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
 * A file system that is too full for step 1 is swept in place (space/sweep.ts).
 */

import { randomUUID } from 'node:crypto';
import { readFile, rename, rm, rmdir, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { ignoreNoSpace, isNoSpace, makeFolders, writeFileAtomic } from '../../host/files.ts';
import { mapConcurrent } from '../../util/map-concurrent.ts';
import { ChunkStore, gcMarkerFile } from './chunk-store.ts';
import { ignoreMissing } from './damage.ts';
import type { GarbageCollectionResult } from './datastore.ts';
import {
  concurrentFileCalls,
  digestPattern,
  digestsInUse,
  findGarbage,
  namesIn,
} from './space/references.ts';
import { type CollectionRun, deleteChunkFile, removeUnusedGroups, sweepInPlace } from './space/sweep.ts';
import { discardAbandonedBackups, listUnfinishedBackups } from './space/unfinished.ts';

/** File in each trash directory that records what the collection is waiting for. */
const waitingFile = 'waiting.json';

/** Proxmox Backup Server needs this file in each of its datastores. Ryokan never creates it. */
const serverLockFile = '.lock';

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
export async function collectGarbage(
  root: string,
  signal?: AbortSignal,
  isForced = false,
): Promise<GarbageCollectionResult> {
  const store = new ChunkStore(root);
  const freed = { chunks: 0, bytes: 0 };
  const run: CollectionRun = { store, signal, freed, waitsFor: new Set(), unusedGroups: new Set() };
  const isDue = isForced || (await exists(join(root, gcMarkerFile)));
  const owner = await store.chunkOwner();
  if (!owner) return { ...freed, waitsFor: [] };
  if (await belongsToServer(store)) {
    // The server neither looks for chunks in the trash nor announces all of its running backups.
    for (const name of await store.collections()) await revert(store, join(store.trash, name));
    return {
      ...freed,
      waitsFor: [],
      ...(isDue || (await isFull(root)) ? { leftToServer: owner.root } : {}),
    };
  }
  // A full file system may have had no space for the marker.
  let isRequested = isDue || (await isFull(root));
  const discarded = await discardAbandonedBackups(store);
  isRequested ||= discarded.length > 0;
  try {
    // Earlier collections come first, so that even a run that is interrupted again frees space.
    for (const name of await store.collections()) {
      const folder = join(store.trash, name);
      const waiting = await readWaiting(folder);
      isRequested ||= !waiting;
      await (waiting ? complete(run, folder, waiting) : takeOver(run, folder));
    }
    if (isRequested && !(await collectThroughTrash(run))) {
      await sweepInPlace(run);
      // This collects what the sweep had to leave, and clears the marker.
      if (freed.chunks > 0) await collectThroughTrash(run);
    }
    await removeUnusedGroups(run);
  } catch (error) {
    if (isRequested) await store.requestGarbageCollection();
    throw error;
  }
  return { ...freed, waitsFor: [...run.waitsFor], ...(discarded.length > 0 ? { discarded } : {}) };
}

/** Returns true for a datastore of Proxmox Backup Server, and for a namespace in one. */
export const belongsToServer = async (store: ChunkStore): Promise<boolean> =>
  ((await store.chunkOwner()) ?? store) !== store || (await exists(join(store.root, serverLockFile)));

const exists = async (path: string): Promise<boolean> =>
  (await stat(path).catch(ignoreMissing)) !== undefined;

/** Tries a write, because statfs(2) shows neither a quota nor exhausted metadata. */
async function isFull(root: string): Promise<boolean> {
  const path = join(root, '.space-probe');
  const result = await writeFile(path, Buffer.alloc(4096, 1)).then(() => false, isNoSpace);
  await rm(path).catch(() => {});
  return result;
}

/** Runs the three steps as far as the running backups allow. Returns false if step 1 ran out of space. */
async function collectThroughTrash(run: CollectionRun): Promise<boolean> {
  const { store } = run;
  const folder = join(store.trash, randomUUID());
  const files: string[] = [];
  try {
    await makeFolders(folder, 0o750);
    // From here on, the directory tells the next run that work remains.
    await rm(join(store.root, gcMarkerFile), { force: true });
    for await (const { digests, temporaryFiles, unusedGroups } of findGarbage(store, run.signal)) {
      await mapConcurrent(digests.length, concurrentFileCalls, async (index) => {
        const digest = digests[index] as string;
        await rename(store.path(digest), join(folder, digest)).catch(ignoreMissing);
      });
      files.push(...temporaryFiles);
      for (const group of unusedGroups) run.unusedGroups.add(group);
    }
    await writeWaiting(store, folder, files);
  } catch (error) {
    ignoreNoSpace(error);
    await takeOver(run, folder);
    return false;
  }
  const waiting = await readWaiting(folder);
  if (waiting) await complete(run, folder, waiting);
  return true;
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
 * Empties a collection that has not finished step 1. Its task may still be moving chunks that belong to backups which
 * have not even started yet. It moves each chunk only once, though, so the chunks that were already there at a moment
 * without running backups can go on to step 3.
 */
async function takeOver(run: CollectionRun, folder: string): Promise<void> {
  const { store } = run;
  const names = await namesIn(folder);
  if ((await listUnfinishedBackups(store.root)).length === 0) await deleteUnreferenced(run, folder, names);
  await store.requestGarbageCollection();
  await revert(store, folder);
}

/** Moves the chunks of a collection back. Those that find no space stay readable in the trash until the next run. */
async function revert(store: ChunkStore, folder: string): Promise<void> {
  for (const name of await namesIn(folder)) {
    if (digestPattern.test(name)) await store.restore(name, join(folder, name)).catch(ignoreNoSpace);
    else await rm(join(folder, name), { force: true });
  }
  // Never recursively, because chunks may have stayed or arrived.
  await rmdir(folder).catch(() => {});
}

async function complete(run: CollectionRun, folder: string, waiting: PendingCollection): Promise<void> {
  const { store } = run;
  const stillUnfinished = new Set(await listUnfinishedBackups(store.root));
  const waitsFor = waiting.backups.filter((backup) => stillUnfinished.has(backup));
  for (const name of waitsFor) run.waitsFor.add(name);
  if (waitsFor.length > 0) return;
  // Deleting comes first, because moving a chunk back can need space.
  await deleteUnreferenced(run, folder, await namesIn(folder));
  for (const file of waiting.files) await rm(join(store.chunks, file), { force: true });
  await revert(store, folder);
}

/** Scans the references again, and deletes the trashed chunks among `names` that have none. */
async function deleteUnreferenced(
  run: CollectionRun,
  folder: string,
  names: readonly string[],
): Promise<void> {
  const digests = names.filter((name) => digestPattern.test(name));
  if (digests.length === 0) return;
  const referenced = await digestsInUse(run.store.root, run.signal);
  await mapConcurrent(digests.length, concurrentFileCalls, async (index) => {
    const digest = digests[index] as string;
    run.signal?.throwIfAborted();
    if (referenced.has(digest)) return;
    await deleteChunkFile(run, join(folder, digest));
    run.unusedGroups.add(digest.slice(0, 4));
  });
}
