/** File system helpers for atomic writes and for directories with a given mode and owner. */
import {
  chownSync,
  closeSync,
  constants,
  existsSync,
  fchownSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { chmod, type FileHandle, mkdir, open, rename, unlink } from 'node:fs/promises';
import { basename, dirname, join, resolve } from 'node:path';

export interface Owner {
  readonly uid: number;
  readonly gid: number;
}

export interface WriteOptions {
  /** Permission bits, applied regardless of the umask. Defaults to 0644. */
  readonly mode?: number;
  readonly owner?: Owner;
}

let sequence = 0;

/**
 * Atomically replaces the content of `path`. Readers see either the old or the new content, even after a
 * power failure. Writes and syncs a temporary file, renames it and then syncs the directory, which must
 * exist.
 */
export async function writeFileAtomic(
  path: string,
  data: string | Uint8Array,
  options: WriteOptions = {},
): Promise<void> {
  const folder = dirname(path);
  const temporary = join(folder, `.${basename(path)}.${process.pid}.${++sequence}.tmp`);
  try {
    // Use mode 0600 during the write, so that a secret is never temporarily readable.
    const file = await open(temporary, 'wx', 0o600);
    try {
      await file.writeFile(data);
      if (options.owner) await file.chown(options.owner.uid, options.owner.gid);
      await file.chmod(options.mode ?? 0o644);
      await file.sync();
    } finally {
      await file.close();
    }
    await rename(temporary, path);
  } catch (error) {
    await unlink(temporary).catch(() => {});
    throw error;
  }
  await syncFolder(folder);
}

/** Syncs a directory, making renames, creations and deletions in it durable. */
export async function syncFolder(folder: string): Promise<void> {
  const handle = await open(folder, 'r');
  try {
    await handle.sync();
  } finally {
    await handle.close();
  }
}

/**
 * Opens a file in order to sync it. The kernel's SMB client ignores fsync on a read-only handle, so the handle is
 * writable unless the file's permissions forbid that.
 */
export function openForSync(path: string, flags = 0): Promise<FileHandle> {
  return open(path, constants.O_RDWR | flags).catch((error: unknown) => {
    if (!['EACCES', 'EPERM'].includes(errorCode(error))) throw error;
    return open(path, constants.O_RDONLY | flags);
  });
}

/** Creates a directory and its missing parents. Returns the topmost directory that was created. */
export const makeFolders = (path: string, mode: number): Promise<string | undefined> =>
  mkdir(path, { recursive: true, mode });

/**
 * Creates a directory and its missing parents with mode 0755. The daemon's umask would lock out QEMU and other services
 * that do not run as root. Existing directories keep their mode.
 */
export async function makePublicFolders(path: string): Promise<void> {
  const topmost = await makeFolders(resolve(path), 0o755);
  if (topmost === undefined) return;
  for (let folder = resolve(path); folder.length >= topmost.length; folder = dirname(folder))
    await chmod(folder, 0o755);
}

export interface FolderOptions {
  /** Permission bits. Defaults to 0755. */
  readonly mode?: number;
  readonly owner?: Owner;
}

/**
 * Creates a directory and any missing parents, then applies the mode and owner. Returns the topmost directory
 * that was created, so that a rollback can remove it. Returns undefined if the directory already existed.
 */
export async function ensureDir(path: string, options: FolderOptions = {}): Promise<string | undefined> {
  const mode = options.mode ?? 0o755;
  const created = mkdirSync(path, { recursive: true });
  const found = statSync(path);
  if (!found.isDirectory()) throw new Error(`${path} is there, but is not a folder`);
  if ((found.mode & 0o7777) !== mode) await chmod(path, mode);
  const { owner } = options;
  if (owner && (found.uid !== owner.uid || found.gid !== owner.gid)) chownSync(path, owner.uid, owner.gid);
  return created;
}

/** Returns the content of a file, or undefined if it does not exist. Throws on any other error. */
export function readTextIfPresent(path: string): string | undefined {
  try {
    return readFileSync(path, 'utf8');
  } catch (error) {
    if (errorCode(error) === 'ENOENT' || errorCode(error) === 'ENOTDIR') return undefined;
    // A device or a cgroup can be removed between the open and the read.
    if (errorCode(error) === 'ENODEV' && path.startsWith('/sys/')) return undefined;
    throw error;
  }
}

/**
 * Returns the names in a directory, or none if it cannot be read for any reason. An empty result therefore
 * does not prove that the directory is empty.
 */
export function readDirOrEmpty(path: string): string[] {
  try {
    return readdirSync(path);
  } catch {
    return [];
  }
}

/** Returns the system error code, such as `ENOENT`, or '' if there is none. */
export function errorCode(error: unknown): string {
  const code = error instanceof Error && 'code' in error ? error.code : undefined;
  return typeof code === 'string' ? code : '';
}

/** Returns true if the file system, or the quota on it, has no free block or inode. */
export const isNoSpace = (error: unknown): boolean =>
  // Node.js has no name for EDQUOT.
  ['ENOSPC', 'EDQUOT', 'Unknown system error -122'].includes(errorCode(error));

/** For `catch`: returns undefined if the file system is full and rethrows every other error. */
export function ignoreNoSpace(error: unknown): undefined {
  if (isNoSpace(error)) return undefined;
  throw error;
}

/**
 * Removes the given files if they exist. Checking first is much faster than handling errors when most files
 * are missing.
 */
export function removeFiles(paths: readonly string[]): void {
  for (const path of paths) if (existsSync(path)) rmSync(path, { force: true });
}

/** Replaces a runtime file in a folder that another account can write to. Never follows a link at `path`. */
export function recreateFile(path: string, data: string | Uint8Array, mode: number, owner?: Owner): void {
  rmSync(path, { force: true });
  const file = openSync(path, 'wx', mode);
  try {
    writeFileSync(file, data);
    if (owner) fchownSync(file, owner.uid, owner.gid);
  } finally {
    closeSync(file);
  }
}

/** Continues after a short write, so that a nearly full disk causes an error instead of missing data. */
export async function writeAllAt(file: FileHandle, offset: number, data: Buffer): Promise<void> {
  for (let done = 0; done < data.length;)
    done += (await file.write(data, done, data.length - done, offset + done)).bytesWritten;
}
