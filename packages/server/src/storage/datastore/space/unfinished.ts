/** Finds the backups in a directory that garbage collection must wait for, and discards the abandoned ones. */
import { readFile, rename, rm, rmdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { ignoreNoSpace, isNoSpace } from '../../../host/files.ts';
import type { ChunkStore } from '../chunk-store.ts';
import { ignoreMissing } from '../damage.ts';
import { activityOf, heartbeatFile, isSilentSince } from '../heartbeat.ts';
import {
  dropUnfinished,
  groupEntries,
  isUnfinished,
  logFile,
  parseSnapshotName,
  snapshotFolders,
} from '../snapshots.ts';

const fencedSuffix = '.abandoned';

/** Omits inactive backups, because waiting for them would never end. */
export async function listUnfinishedBackups(root: string): Promise<string[]> {
  const names: string[] = [];
  for (const name of await snapshotFolders(root))
    if ((await isUnfinished(root, name)) && (await readActivity(join(root, name))) !== 'inactive')
      names.push(name);
  return names;
}

/** Returns undefined if the backup has been removed. */
async function readActivity(folder: string): Promise<ReturnType<typeof activityOf> | undefined> {
  const path = join(folder, heartbeatFile);
  const heartbeat = await readFile(path).catch(ignoreMissing);
  const [writtenMs, modifiedMs] = [await modifiedMsOf(path), await modifiedMsOf(folder)];
  if (!heartbeat && (await modifiedMsOf(join(folder, logFile))) !== undefined) return 'inactive';
  return modifiedMs === undefined ? undefined : activityOf(heartbeat, modifiedMs, writtenMs);
}

const modifiedMsOf = async (path: string) => (await stat(path).catch(ignoreMissing))?.mtimeMs;

/** Returns the names of the discarded backups. */
export async function discardAbandonedBackups(store: ChunkStore): Promise<string[]> {
  const discarded: string[] = [];
  for (const entry of await groupEntries(store.root)) {
    const name = entry.endsWith(fencedSuffix) ? entry.slice(0, -fencedSuffix.length) : entry;
    if (!parseSnapshotName(name)) continue;
    if (await (name === entry ? discardIfAbandoned : discardFenced)(store, name)) discarded.push(name);
  }
  return discarded;
}

async function discardIfAbandoned(store: ChunkStore, name: string): Promise<boolean> {
  const folder = join(store.root, name);
  if (!(await isUnfinished(store.root, name))) return false;
  if ((await readActivity(folder)) !== 'abandoned') {
    // A backup that found no space even for its heartbeat leaves an empty directory. `rmdir` removes no other.
    const isOld = isSilentSince((await modifiedMsOf(folder)) ?? Date.now());
    return (
      isOld &&
      rmdir(folder).then(
        () => true,
        () => false,
      )
    );
  }
  try {
    // After the rename, the backup can no longer write its manifest.
    await rename(folder, folder + fencedSuffix);
  } catch (error) {
    // A task may be removing the backup right now.
    if (!isNoSpace(error)) return ignoreMissing(error) ?? false;
    // A file system that has no space for a rename has none for a manifest either.
    await dropUnfinished(store.root, name);
    return true;
  }
  return discardFenced(store, name);
}

async function discardFenced(store: ChunkStore, name: string): Promise<boolean> {
  const folder = join(store.root, name);
  // The backup may have finished just before it was fenced.
  if (!(await isUnfinished(store.root, name + fencedSuffix))) {
    await rename(folder + fencedSuffix, folder)
      .catch(ignoreMissing)
      .catch(ignoreNoSpace);
    return false;
  }
  await store.requestGarbageCollection();
  await rm(folder + fencedSuffix, { recursive: true, force: true });
  return true;
}
