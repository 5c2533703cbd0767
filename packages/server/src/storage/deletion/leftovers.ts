/**
 * Removes files that killed processes left in the node's data directory and on its storages. Runs at startup. A file is removed
 * only if all of these conditions prove that it is orphaned:
 * - It has a temporary name.
 * - No undo record refers to it.
 * - No running task could have created it.
 * - No other node can write to its directory.
 *
 * Other leftovers are listed for the user. See deletion/kept-leftovers.ts.
 */

import { lstat, readdir, realpath, rm, rmdir } from 'node:fs/promises';
import { join } from 'node:path';
import { fileContents } from '@ryokan/api/schema/volume-id.ts';
import { type Mount, readMounts } from '../../host/mount-table.ts';
import { isAlive } from '../../host/process/procfs.ts';
import { networkFileSystemOf } from '../core/activation/network-paths.ts';
import { isWithin } from '../core/config/relative-paths.ts';
import { isOn, isShared } from '../core/config/storage-config.ts';
import type { StorageConfig } from '../core/driver.ts';
import { contentFoldersOf } from '../core/registry.ts';
import {
  hasMounts,
  holdsReplacedVolume,
  removeAbandonedStaging,
  removeStaleStagingFiles,
} from '../sources/uploads/staging.ts';
import { removeWithSubvolumes } from '../tools/btrfs.ts';

export interface LeftoverContext {
  readonly paths: { readonly root: string; readonly run: string; readonly storage: string };
  /** Staging files of running tasks. */
  readonly inUse: ReadonlySet<string>;
  /** Start time of the oldest running task in ms since the epoch, or Infinity if no task is running. */
  readonly oldestTask: number;
}

/** Removes the leftovers in the data directory and returns their paths. */
export async function sweepLeftovers(context: LeftoverContext): Promise<string[]> {
  const { root, run, storage } = context.paths;
  const removed: string[] = [];
  for (const folder of [root, run, ...['firewall', 'qemu', 'lxc'].map((name) => join(run, name))])
    removed.push(...(await sweepTemporary(folder)));
  removed.push(...(await sweepStaged(run, context)));
  await sweepScratchFiles(context.paths);
  const own = { type: 'dir', properties: { path: storage } };
  return [...removed, ...(await sweepContent(own, context, async () => true))];
}

/**
 * Removes the scratch files of workers that have died. An undo cannot cover a file that outlasts a step of a launch,
 * because each step ends by discarding the task's undos. A partial download is kept for a day, so that it can resume.
 */
export async function sweepScratchFiles({ root, run }: LeftoverContext['paths']): Promise<void> {
  const downloads = join(root, 'downloads');
  for (const folder of [run, downloads]) await removeAbandonedStaging(folder);
  await removeStaleStagingFiles(downloads).catch(() => {});
}

/**
 * Removes the leftovers of a `dir` or `btrfs` storage and returns their paths. Skips directories that other nodes
 * may be working in. There, `removeStaleStagingFiles` cleans up by age when a directory is next used.
 */
export async function sweepStorage(config: StorageConfig, context: LeftoverContext): Promise<string[]> {
  if (isOn(config.properties.disable) || isShared(config)) return [];
  const mounts = await readMounts();
  // The first check keeps an unresponsive server from blocking `realpath`.
  const isLocal = async (folder: string) =>
    isOnLocalDisk(folder, mounts) &&
    !(await networkFileSystemOf(folder)) &&
    isOnLocalDisk(await realpath(folder).catch(() => folder), mounts);
  return sweepContent(config, context, isLocal);
}

/** File systems that only one host can mount. A network mount is often not marked as shared. */
const localFileSystems = ['btrfs', 'ext2', 'ext3', 'ext4', 'f2fs', 'overlay', 'tmpfs', 'xfs', 'zfs'];

function isOnLocalDisk(path: string, mounts: readonly Mount[]): boolean {
  const above = mounts.filter(({ point }) => point === '/' || isWithin(path, point));
  return localFileSystems.includes(above.sort((a, b) => a.point.length - b.point.length).at(-1)?.type ?? '');
}

async function sweepContent(
  config: Omit<StorageConfig, 'storage'>,
  context: LeftoverContext,
  isLocal: (folder: string) => Promise<boolean>,
): Promise<string[]> {
  const folderOf = contentFoldersOf(config);
  if (!folderOf) return [];
  const removed: string[] = [];
  for (const folder of fileContents.map(folderOf))
    if (await isLocal(folder)) removed.push(...(await sweepStaged(folder, context)));
  const images = folderOf('images');
  for (const owner of (await isLocal(images)) ? await namesIn(images) : []) {
    const folder = join(images, owner);
    if (!/^[1-9]\d{2,8}$/.test(owner) || !(await isLocal(folder))) continue;
    const staged = await sweepStaged(folder, context);
    removed.push(...staged);
    if (await removeEmpty(folder, staged.length > 0)) removed.push(folder);
  }
  return removed;
}

/**
 * Removes temporary files of `writeFileAtomic` (`.<name>.<pid>.<number>.tmp`) if the process that wrote them
 * has exited.
 */
async function sweepTemporary(folder: string): Promise<string[]> {
  const orphaned = (await namesIn(folder)).filter((name) => {
    const pid = /^\..+\.(\d+)\.\d+\.tmp$/.exec(name)?.[1];
    return pid !== undefined && !isAlive(Number(pid));
  });
  for (const name of orphaned) await rm(join(folder, name), { force: true });
  return orphaned.map((name) => join(folder, name));
}

/**
 * Removes orphaned files named by `stagingPath`. Staged snapshot layers have different names and are cleaned
 * up with their image.
 */
async function sweepStaged(folder: string, { inUse, oldestTask }: LeftoverContext): Promise<string[]> {
  const removed: string[] = [];
  for (const name of await namesIn(folder)) {
    const path = join(folder, name);
    if (!/^\.staging-[0-9a-f]{16,32}(?:\.[a-z0-9]+){0,2}$/.test(name) || inUse.has(path)) continue;
    const stats = await lstat(path).catch(() => undefined);
    // If the file has already been linked to its final volume name, the staging name is just a second hard
    // link and is safe to remove.
    if (!stats || stats.birthtimeMs >= oldestTask || (await hasMounts(path))) continue;
    if (await holdsReplacedVolume(path)) continue;
    await removeWithSubvolumes(path);
    removed.push(path);
  }
  return removed;
}

/** Mode of a guest's image directory. See storage/drivers/dir/dir-layout.ts. */
const imageFolderMode = 0o711;

/**
 * Removes an empty image directory that the node created. Directories created by a user are recognized by a
 * different mode or owner and are kept, unless they held only leftovers.
 */
async function removeEmpty(folder: string, hadLeftovers: boolean): Promise<boolean> {
  const { mode = 0, uid } = (await lstat(folder).catch(() => undefined)) ?? {};
  if (!hadLeftovers && ((mode & 0o777) !== imageFolderMode || uid !== process.getuid?.())) return false;
  return rmdir(folder).then(
    () => true,
    () => false,
  );
}

const namesIn = (folder: string): Promise<string[]> => readdir(folder).catch(() => []);
