/**
 * What killed processes have left in the node's own data folder. Removed at the start, and only what provably belongs to
 * nobody: it has a name that only unfinished work has, no record of an undo, and no task that runs can have made it.
 */
import { lstat, readdir, rm, rmdir } from 'node:fs/promises';
import { join } from 'node:path';
import { readMounts } from '../host/mount-table.ts';
import { isAlive } from '../host/process/procfs.ts';
import { removeWithSubvolumes } from './tools/btrfs.ts';

export interface LeftoverContext {
  readonly paths: { readonly root: string; readonly run: string; readonly storage: string };
  /** Unfinished files of tasks that still run. */
  readonly inUse: ReadonlySet<string>;
  /** When the oldest task that still runs has begun, ms since the epoch; Infinity without any. */
  readonly oldestTask: number;
}

/** Gives the paths that are gone. */
export async function sweepLeftovers(context: LeftoverContext): Promise<string[]> {
  const { root, run, storage } = context.paths;
  const images = join(storage, 'images');
  const owners = (await namesIn(images)).filter((name) => /^[1-9]\d{2,8}$/.test(name));
  const contents = ['template/iso', 'template/cache', 'dump', 'snippets', 'import'];
  const gone: string[] = [];
  for (const folder of [root, run, ...['firewall', 'qemu', 'lxc'].map((name) => join(run, name))])
    gone.push(...(await sweepTemporary(folder)));
  for (const folder of [run, ...contents.map((name) => join(storage, name))])
    gone.push(...(await sweepStaged(folder, context)));
  for (const owner of owners) {
    const folder = join(images, owner);
    gone.push(...(await sweepStaged(folder, context)));
    if (await removeEmpty(folder)) gone.push(folder);
  }
  return gone;
}

/** Files of writeFileAtomic: `.<name>.<pid>.<number>.tmp`. */
async function sweepTemporary(folder: string): Promise<string[]> {
  const left = (await namesIn(folder)).filter((name) => {
    const pid = /^\..+\.(\d+)\.\d+\.tmp$/.exec(name)?.[1];
    return pid !== undefined && !isAlive(Number(pid));
  });
  for (const name of left) await rm(join(folder, name), { force: true });
  return left.map((name) => join(folder, name));
}

/** Names of stagingPath. Those of a snapshot's layer are another matter: its image tells what becomes of them. */
async function sweepStaged(folder: string, { inUse, oldestTask }: LeftoverContext): Promise<string[]> {
  const gone: string[] = [];
  for (const name of await namesIn(folder)) {
    const path = join(folder, name);
    if (!/^\.staging-[0-9a-f]{16,32}(?:\.[a-z0-9]+)?$/.test(name) || inUse.has(path)) continue;
    const stats = await lstat(path).catch(() => undefined);
    // A file that has its volume name already is a second name of that; taking this one away harms nobody.
    if (!stats || stats.birthtimeMs >= oldestTask || (await hasMounts(path))) continue;
    await removeWithSubvolumes(path);
    gone.push(path);
  }
  return gone;
}

async function hasMounts(path: string): Promise<boolean> {
  return (await readMounts()).some(({ point }) => point === path || point.startsWith(`${path}/`));
}

/** Mode of a guest's folder for images, see storage/drivers/dir/dir-layout.ts. */
const imageFolderMode = 0o711;

/** Folders of guests' images as the node makes them, with nothing in them. One that somebody has made has other rights. */
async function removeEmpty(folder: string): Promise<boolean> {
  const { mode, uid } = await lstat(folder);
  if ((mode & 0o777) !== imageFolderMode || uid !== process.getuid?.()) return false;
  return rmdir(folder).then(
    () => true,
    () => false,
  );
}

const namesIn = (folder: string): Promise<string[]> => readdir(folder).catch(() => []);
