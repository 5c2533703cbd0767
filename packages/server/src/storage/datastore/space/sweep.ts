/**
 * Deletes unreferenced chunks on a file system that has no space for a trash directory or any other record.
 *
 * The sweep runs only while no backup does. It hides a batch of chunks by renaming them within their directories,
 * checks that no backup has started since the scan of the references, and only then deletes them. Every release
 * creates the directory of a backup before it looks for a chunk, so a backup is either noticed by that check or does
 * not find the chunk and stores it again.
 */
import { randomBytes } from 'node:crypto';
import { readFile, rename, rm, rmdir, stat, unlink } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { ignoreNoSpace, isNoSpace } from '../../../host/files.ts';
import { mapConcurrent } from '../../../util/map-concurrent.ts';
import { type ChunkStore, hiddenInfix } from '../chunk-store.ts';
import { ignoreMissing } from '../damage.ts';
import { groupEntries } from '../snapshots.ts';
import { concurrentFileCalls, findGarbage, namesIn } from './references.ts';
import { listUnfinishedBackups } from './unfinished.ts';

/** Each batch costs one listing of all backups. */
const batchSize = 256;

/** The state of one run of garbage collection. */
export interface CollectionRun {
  readonly store: ChunkStore;
  readonly signal: AbortSignal | undefined;
  readonly freed: { chunks: number; bytes: number };
  readonly waitsFor: Set<string>;
  /** Directories of `.chunks/` that held only garbage. */
  readonly unusedGroups: Set<string>;
}

/** Stops early if a backup is running, starts or is removed. */
export async function sweepInPlace(run: CollectionRun): Promise<void> {
  const { store } = run;
  const before = await describeBackups(store.root);
  const running = await listUnfinishedBackups(store.root);
  for (const name of running) run.waitsFor.add(name);
  if (running.length > 0) return;
  const isUnchanged = async () => (await describeBackups(store.root)) === before;
  const digests: string[] = [];
  const leftovers: string[] = [];
  for await (const garbage of findGarbage(store, run.signal)) {
    digests.push(...garbage.digests);
    leftovers.push(...garbage.temporaryFiles, ...garbage.hiddenFiles);
    for (const group of garbage.unusedGroups) run.unusedGroups.add(group);
    while (digests.length >= batchSize)
      if (!(await deleteBatch(run, digests.splice(0, batchSize), isUnchanged))) return;
  }
  if (!(await deleteBatch(run, digests, isUnchanged))) return;
  for (const file of leftovers) await rm(join(store.chunks, file), { force: true });
}

/** Returns a string that changes when a backup starts, even if it takes the name of one that was just removed. */
async function describeBackups(root: string): Promise<string> {
  const names = await groupEntries(root);
  const times: (number | undefined)[] = [];
  for (const group of new Set(names.map((name) => dirname(name))))
    times.push((await stat(join(root, group)).catch(ignoreMissing))?.ctimeMs);
  return JSON.stringify([names, times]);
}

/** Returns false if the backups have changed, which invalidates the scan. */
async function deleteBatch(
  run: CollectionRun,
  digests: readonly string[],
  isUnchanged: () => Promise<boolean>,
): Promise<boolean> {
  const { store } = run;
  const suffix = hiddenInfix + randomBytes(4).toString('hex');
  const hidden = new Set<string>();
  if (!(await isUnchanged())) return false;
  try {
    for (const digest of digests) {
      try {
        await rename(store.path(digest), store.path(digest) + suffix);
        hidden.add(digest);
      } catch (error) {
        if (!isNoSpace(error)) ignoreMissing(error);
        else if (!(await deleteWithoutRename(run, digest, isUnchanged))) return false;
      }
    }
    if (!(await isUnchanged())) return false;
    for (const digest of hidden) {
      await deleteChunkFile(run, store.path(digest) + suffix);
      hidden.delete(digest);
      // Once there is space, only the marker makes the next run continue an interrupted sweep.
      await store.requestGarbageCollection();
    }
    return true;
  } finally {
    for (const digest of hidden)
      await store.restore(digest, store.path(digest) + suffix).catch(ignoreNoSpace);
  }
}

/**
 * For a file system that refuses even a rename, such as btrfs without metadata space. No backup can start there
 * either, unless space appears at this very moment, so the chunk is held in memory until that is ruled out. If this
 * process crashes meanwhile, the backup fails, because it checks its chunks before it writes its manifest.
 */
async function deleteWithoutRename(
  run: CollectionRun,
  digest: string,
  isUnchanged: () => Promise<boolean>,
): Promise<boolean> {
  const { store } = run;
  const blob = await readFile(store.path(digest)).catch(ignoreMissing);
  if (!blob) return true;
  if (!(await isUnchanged())) return false;
  await deleteChunkFile(run, store.path(digest));
  if (await isUnchanged().catch(() => false)) {
    await store.requestGarbageCollection();
    return true;
  }
  // A backup refuses to finish if it relies on a chunk that is recorded as lost.
  await store.write(digest, [blob]).catch(() => store.recordLoss(digest));
  await store.flush();
  return false;
}

export async function deleteChunkFile({ freed }: CollectionRun, path: string): Promise<void> {
  const file = await stat(path).catch(ignoreMissing);
  if (!file) return;
  await unlink(path).catch(ignoreMissing);
  freed.chunks++;
  freed.bytes += file.size;
}

/** Removes empty directories of `.chunks/`, which would otherwise keep up to 65,536 inodes and blocks. */
export async function removeUnusedGroups({ store, signal, unusedGroups }: CollectionRun): Promise<void> {
  if (unusedGroups.size === 0 || (await listUnfinishedBackups(store.root)).length > 0) return;
  const groups = [...unusedGroups];
  await mapConcurrent(groups.length, concurrentFileCalls, async (index) => {
    signal?.throwIfAborted();
    const folder = join(store.chunks, groups[index] as string);
    if ((await namesIn(folder)).length > 0) return;
    // Another collection may be about to move a chunk back into the directory.
    if ((await store.collections()).length === 0) await rmdir(folder).catch(() => {});
  });
}
