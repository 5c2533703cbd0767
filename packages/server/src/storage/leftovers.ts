/**
 * Removes files that killed processes left in the node's data directory. Runs at startup. A file is removed
 * only if all of these conditions prove that it is orphaned:
 * - It has a temporary name.
 * - No undo record refers to it.
 * - No running task could have created it.
 */
import { lstat, readdir, rm, rmdir } from 'node:fs/promises';
import { join } from 'node:path';
import { readMounts } from '../host/mount-table.ts';
import { isAlive } from '../host/process/procfs.ts';
import { removeWithSubvolumes } from './tools/btrfs.ts';

export interface LeftoverContext {
  readonly paths: { readonly root: string; readonly run: string; readonly storage: string };
  /** Staging files of running tasks. */
  readonly inUse: ReadonlySet<string>;
  /** Start time of the oldest running task in ms since the epoch, or Infinity if no task is running. */
  readonly oldestTask: number;
}

/** Removes the leftovers and returns their paths. */
export async function sweepLeftovers(context: LeftoverContext): Promise<string[]> {
  const { root, run, storage } = context.paths;
  const images = join(storage, 'images');
  const owners = (await namesIn(images)).filter((name) => /^[1-9]\d{2,8}$/.test(name));
  const contents = ['template/iso', 'template/cache', 'dump', 'snippets', 'import'];
  const removed: string[] = [];
  for (const folder of [root, run, ...['firewall', 'qemu', 'lxc'].map((name) => join(run, name))])
    removed.push(...(await sweepTemporary(folder)));
  for (const folder of [run, ...contents.map((name) => join(storage, name))])
    removed.push(...(await sweepStaged(folder, context)));
  for (const owner of owners) {
    const folder = join(images, owner);
    removed.push(...(await sweepStaged(folder, context)));
    if (await removeEmpty(folder)) removed.push(folder);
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
    if (!/^\.staging-[0-9a-f]{16,32}(?:\.[a-z0-9]+)?$/.test(name) || inUse.has(path)) continue;
    const stats = await lstat(path).catch(() => undefined);
    // If the file has already been linked to its final volume name, the staging name is just a second hard
    // link and is safe to remove.
    if (!stats || stats.birthtimeMs >= oldestTask || (await hasMounts(path))) continue;
    await removeWithSubvolumes(path);
    removed.push(path);
  }
  return removed;
}

async function hasMounts(path: string): Promise<boolean> {
  return (await readMounts()).some(({ point }) => point === path || point.startsWith(`${path}/`));
}

/** Mode of a guest's image directory. See storage/drivers/dir/dir-layout.ts. */
const imageFolderMode = 0o711;

/**
 * Removes an empty image directory that the node created. Directories created by a user are recognized by a
 * different mode or owner and are kept.
 */
async function removeEmpty(folder: string): Promise<boolean> {
  const { mode, uid } = await lstat(folder);
  if ((mode & 0o777) !== imageFolderMode || uid !== process.getuid?.()) return false;
  return rmdir(folder).then(
    () => true,
    () => false,
  );
}

const namesIn = (folder: string): Promise<string[]> => readdir(folder).catch(() => []);
