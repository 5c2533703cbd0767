/**
 * Creates, snapshots, deletes and limits btrfs subvolumes with the `btrfs` tool (btrfs-progs 6.2 or later).
 * Limits use quota groups and apply to all bytes that a subvolume references, including shared ones
 * (btrfs-qgroup(8)).
 */
import { lstat, readdir, realpath, rename, rm, statfs } from 'node:fs/promises';
import { basename, dirname, join, relative } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { errorCode } from '../../host/files.ts';
import { readMounts } from '../../host/mount-table.ts';
import { callOnThreadPool, nativeLibrary } from '../../host/native/ffi.ts';
import { ExecError, type RunOptions, type RunResult, run } from '../../host/process/exec.ts';

/** BTRFS_SUPER_MAGIC from linux/magic.h. */
const fileSystemType = 0x9123683e;

/** Inode number of every subvolume root (BTRFS_FIRST_FREE_OBJECTID). */
const subvolumeInode = 256;

/** Usage and quota of a subvolume in bytes. A `limit` of 0 means unlimited. */
export interface SubvolumeUsage {
  readonly used: number;
  readonly limit: number;
}

export async function isBtrfs(path: string): Promise<boolean> {
  return (await statfs(path)).type === fileSystemType;
}

const lstatIfPresent = (path: string) =>
  lstat(path).catch((error: unknown) => {
    if (!['ENOENT', 'ENOTDIR'].includes(errorCode(error))) throw error;
    return undefined;
  });

/** Returns true if `path` exists and is a subvolume. Does not follow symlinks. Rejects if it cannot be read. */
export async function isSubvolume(path: string): Promise<boolean> {
  const stats = await lstatIfPresent(path);
  return stats?.isDirectory() === true && stats.ino === subvolumeInode && (await isBtrfs(path));
}

/** `path` must not exist. */
export async function createSubvolume(path: string): Promise<void> {
  await btrfs(['subvolume', 'create', '--', path]);
}

/** `target` must not exist, or btrfs would create the snapshot inside it. */
export async function snapshotSubvolume(
  source: string,
  target: string,
  { readOnly = false }: { readonly readOnly?: boolean } = {},
): Promise<void> {
  await btrfs(['subvolume', 'snapshot', ...(readOnly ? ['-r'] : []), '--', source, target]);
}

/** Marks a subvolume as read-only. It must not be in use. */
export async function setSubvolumeReadOnly(path: string): Promise<void> {
  await btrfs(['property', 'set', '-ts', path, 'ro', 'true']);
}

export async function isSubvolumeReadOnly(path: string): Promise<boolean> {
  return (await btrfs(['property', 'get', '-ts', path, 'ro'])).stdout.includes('ro=true');
}

/** Like `renameNoReplace`. A read-only subvolume cannot change its directory, so it is writable meanwhile. */
export async function moveSubvolume(from: string, to: string): Promise<boolean> {
  if (dirname(from) === dirname(to) || !(await isSubvolumeReadOnly(from))) return renameNoReplace(from, to);
  await btrfs(['property', 'set', '-f', '-ts', from, 'ro', 'false']);
  let isMoved = false;
  try {
    isMoved = await renameNoReplace(from, to);
  } finally {
    await setSubvolumeReadOnly(isMoved ? to : from);
  }
  return isMoved;
}

/**
 * Deletes a subvolume and its nested subvolumes. Also destroys their quota groups, which kernels before 6.11
 * leave behind.
 */
export async function deleteSubvolume(path: string): Promise<void> {
  const id = await subvolumeId(path);
  try {
    await btrfs(['subvolume', 'delete', '--', path]);
  } catch (error) {
    const inner = await nestedSubvolumes(path);
    if (inner.length === 0) throw error;
    for (const child of inner) await deleteSubvolume(child);
    await btrfs(['subvolume', 'delete', '--', path]);
  }
  await btrfs(['qgroup', 'destroy', `0/${id}`, dirname(path)]).catch(() => {});
}

/**
 * Removes a file or directory. Subvolumes directly inside the directory are deleted as a whole. Removing
 * their files individually is slow, and fails for a read-only subvolume.
 */
export async function removeWithSubvolumes(path: string): Promise<void> {
  for (const name of await readdir(path).catch(() => [])) {
    if (await isSubvolume(join(path, name))) await deleteSubvolume(join(path, name));
  }
  await rm(path, { recursive: true, force: true });
}

/** Returns the subvolume's ID. IDs increase in creation order and are never reused. */
export async function subvolumeId(path: string): Promise<number> {
  return Number((await btrfs(['inspect-internal', 'rootid', path])).stdout.trim());
}

/**
 * Sets a quota on a subvolume that has no quota or a smaller one. Does nothing if `bytes` is 0. Enables
 * quotas on the file system on first use. Returns false if the kernel or file system does not support quotas.
 */
export async function limitSubvolume(path: string, bytes: number): Promise<boolean> {
  const limit = () => btrfs(['qgroup', 'limit', String(bytes), path]);
  if (bytes === 0) return true;
  try {
    await limit();
  } catch (error) {
    if ((await usageOf(path)) !== undefined) throw error;
    const enabled = await btrfs(['quota', 'enable', path]).catch(() => undefined);
    if (!enabled) return false;
    await limit();
  }
  return true;
}

/** Returns a subvolume's usage, or undefined if quotas are disabled on its file system. */
export async function usageOf(path: string): Promise<SubvolumeUsage | undefined> {
  return (await quotaGroups(path, ['-f']))?.[0]?.usage;
}

/**
 * Returns the usage of all subvolumes under `folder` by absolute path, or undefined if quotas are disabled.
 */
export async function listSubvolumeUsage(folder: string): Promise<Map<string, SubvolumeUsage> | undefined> {
  const groups = await quotaGroups(folder, []);
  if (!groups) return undefined;
  const toHostPath = await hostPathResolver(folder);
  return new Map(groups.map(({ path, usage }) => [toHostPath(path), usage]));
}

/**
 * Renames `from` to `to`, or returns false if `to` exists. A plain rename would replace an empty directory,
 * so this uses mv(1), which passes RENAME_NOREPLACE. The outcome is checked with lstat because mv reports a
 * skipped move in its exit code only since coreutils 9.2.
 */
export async function renameNoReplace(from: string, to: string): Promise<boolean> {
  const args = ['--no-clobber', '--no-target-directory', '--', from, to];
  const { code, stderr } = await run('mv', args, { okCodes: [0, 1] });
  if (!(await lstatIfPresent(to))) throw translateError(new ExecError('mv', code, stderr, 'failed'));
  return (await lstatIfPresent(from)) === undefined;
}

const renameAt = nativeLibrary('libc.so.6', (library) =>
  library.func('int renameat2(int fromFolder, const char *from, int toFolder, const char *to, uint flags)'),
);
/** AT_FDCWD and RENAME_EXCHANGE. */
const currentFolder = -100;
const renameExchange = 2;

/**
 * Moves `fresh` to `path`. An existing subvolume at `path` moves to `fresh` in the same atomic step, so that a
 * killed process cannot leave the volume missing.
 */
export async function replaceSubvolume(path: string, fresh: string): Promise<void> {
  if (!(await isSubvolume(path))) return rename(fresh, path);
  const args = [currentFolder, fresh, currentFolder, path, renameExchange];
  if ((await callOnThreadPool(await renameAt(), ...args)) === 0) return;
  throw new RyokanError(
    'failed',
    msg`[storage.replaceFailed] '${path}' cannot be replaced and is unchanged. Check that it is not mounted and that its file system is not full`,
  );
}

/** Returns a subvolume inside `path` that has files. A snapshot of `path` has an empty directory in its place. */
export async function nestedSubvolumeWithFiles(
  path: string,
  isIgnored?: (relativePath: string) => boolean,
): Promise<string | undefined> {
  if (!(await isSubvolume(path))) return undefined;
  for (const child of await nestedSubvolumes(path)) {
    if (isIgnored?.(child.slice((await realpath(path)).length + 1))) continue;
    const names = await readdir(child).catch(() => undefined);
    if (names?.length !== 0) return child;
  }
  return undefined;
}

/** Throws 'state' if a snapshot or linked clone of `path` would lack files, or a rollback would delete them. */
export async function assertNoNestedFiles(path: string): Promise<void> {
  const nested = await nestedSubvolumeWithFiles(path);
  if (nested === undefined) return;
  throw new RyokanError(
    'state',
    msg`[storage.nestedSubvolume] '${nested}' is a nested btrfs subvolume. Snapshots and linked clones would omit its files, and a rollback would delete them. Replace it with an ordinary directory, or make a full clone of the stopped container`,
  );
}

/** Returns the absolute paths of the subvolumes nested directly in `path`. */
export async function nestedSubvolumes(path: string): Promise<string[]> {
  const { stdout } = await btrfs(['subvolume', 'list', '-o', path]);
  const paths = stdout.split('\n').flatMap((line) => / path (.+)$/.exec(line)?.[1] ?? []);
  if (paths.length === 0) return [];
  const toHostPath = await hostPathResolver(path);
  // For an ordinary file or directory, btrfs lists the children of the subvolume that contains it.
  const prefix = `${await realpath(path)}/`;
  return paths.map(toHostPath).filter((child) => child.startsWith(prefix));
}

/** Returns the read-only subvolumes in `folder`, oldest first, with the UUID that identifies each in a send stream. */
export async function readOnlySubvolumes(folder: string): Promise<{ name: string; id: string }[]> {
  const { stdout } = await btrfs(['subvolume', 'list', '-o', '-r', '-u', '-R', '--sort=rootid', folder]);
  const toHostPath = await hostPathResolver(folder);
  const real = await realpath(folder);
  return stdout.split('\n').flatMap((line) => {
    const [, received, own, path] = / received_uuid (\S+) +uuid (\S+) +path (.+)$/.exec(line) ?? [];
    if (!received || !own || !path || dirname(toHostPath(path)) !== real) return [];
    return { name: basename(path), id: received === '-' ? own : received };
  });
}

/**
 * Parses the output of `btrfs qgroup show`. Example row: `0/257 16384 16384 104857600
 * images/100/subvol-100-disk-0.subvol`.
 */
async function quotaGroups(
  path: string,
  options: readonly string[],
): Promise<{ path: string; usage: SubvolumeUsage }[] | undefined> {
  const result = await run('btrfs', ['qgroup', 'show', '-r', '--raw', ...options, path], { okCodes: [0, 1] });
  if (result.code !== 0) {
    if (/quotas? not enabled/i.test(result.stderr)) return undefined;
    throw translateError(new ExecError('btrfs', result.code, result.stderr, 'could not read quota groups'));
  }
  return result.stdout.split('\n').flatMap((line) => {
    const [, used, limit, where] = /^0\/\d+\s+(\d+)\s+\d+\s+(\d+|none)\s*(.*?)\s*$/.exec(line) ?? [];
    if (used === undefined || where === undefined) return [];
    return { path: where, usage: { used: Number(used), limit: limit === 'none' ? 0 : Number(limit) } };
  });
}

/**
 * Returns a function that converts paths printed by btrfs to absolute paths on the node. btrfs prints paths
 * relative to the file system root, but a mount may expose only a subtree.
 */
async function hostPathResolver(below: string): Promise<(path: string) => string> {
  const real = await realpath(below);
  const mounts = (await readMounts()).filter(({ point }) => !relative(point, real).startsWith('..'));
  const { root, point } = mounts.reduce((best, mount) =>
    mount.point.length >= best.point.length ? mount : best,
  );
  return (path) => join(point, relative(root, join('/', path)));
}

export async function btrfs(args: readonly string[], options?: RunOptions): Promise<RunResult> {
  try {
    return await run('btrfs', args, options);
  } catch (error) {
    throw error instanceof ExecError ? translateError(error) : error;
  }
}

function translateError(error: ExecError): unknown {
  if (error.code === -1) {
    return new RyokanError(
      'state',
      msg`[storage.noBtrfsTools] the program btrfs is not installed; run 'apt install btrfs-progs' on the node`,
      {
        cause: error,
      },
    );
  }
  return /No space left on device|Disk quota exceeded/i.test(error.stderr)
    ? new RyokanError('no-space', msg`[storage.full] there is no space left on the storage`, {
        cause: error,
      })
    : error;
}
