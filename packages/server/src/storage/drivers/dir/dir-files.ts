/**
 * File operations for the `dir` driver. They never follow links out of the storage, overwrite a file or
 * expose a partial file.
 */

import { constants, type Stats } from 'node:fs';
import { chmod, lchown, link, lstat, open, readdir, realpath, rename, stat, unlink } from 'node:fs/promises';
import { dirname, sep } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import type { ImageFormat } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { errorCode, makeFolders, type Owner, openForSync, syncFolder } from '../../../host/files.ts';
import { guestGroupId } from '../../../host/process/users.ts';
import { freeDiskNumber, imagePrefix, type Naming } from '../../images/image-names.ts';
import type { DirLayout } from './dir-layout.ts';

/**
 * Returns the stats of a volume's file. Rejects with 'not-found' if it is missing, and with 'forbidden' if it
 * is not a regular file or a symlink leads outside `root`.
 */
export async function statInside(root: string, path: string, volume: string): Promise<Stats> {
  try {
    const [realRoot, real] = await Promise.all([realpath(root), realpath(path)]);
    if (!real.startsWith(realRoot.endsWith(sep) ? realRoot : realRoot + sep))
      throw symlinkEscapeError(volume);
    const stats = await lstat(real);
    if (!stats.isFile())
      throw new RyokanError(
        'forbidden',
        msg`[storage.volumeNotFile] volume '${volume}' is not a regular file`,
      );
    return stats;
  } catch (error) {
    if (['ENOENT', 'ENOTDIR', 'ELOOP'].includes(errorCode(error))) throw notFound(volume);
    throw error;
  }
}

const symlinkEscapeError = (volume: string) =>
  new RyokanError(
    'forbidden',
    msg`[storage.volumeLink] volume '${volume}' points outside its storage through a symbolic link`,
  );

/** Ignores the error for an entry that has just been removed or is not a volume. A read error is rethrown. */
export function ignoreNonVolume(error: unknown): undefined {
  if (!(error instanceof RyokanError) && !['ENOENT', 'ESTALE'].includes(errorCode(error))) throw error;
}

export function notFound(volume: string): RyokanError {
  return new RyokanError('not-found', msg`[storage.volumeMissing] volume '${volume}' does not exist`);
}

export function exists(volume: string): RyokanError {
  return new RyokanError('exists', msg`[storage.volumeExists] volume '${volume}' already exists`);
}

/**
 * Creates a directory under `root` and checks that no symlink in its path leads outside `root`. The mode is
 * applied regardless of the umask.
 */
export async function makeFolder(root: string, path: string, mode: number): Promise<void> {
  const firstCreated = await makeFolders(path, mode);
  await assertFolderInside(root, path);
  if (firstCreated === undefined) return;
  // `firstCreated` is the topmost new directory. Set the mode on every new level, such as both template/ and
  // template/iso.
  for (let directory = path; directory.length >= firstCreated.length; directory = dirname(directory))
    await chmod(directory, mode);
}

/** Omits the folders that cannot be inspected. It makes one call at a time, because a share may hang. */
export async function existingFolders(paths: readonly string[]): Promise<Set<string>> {
  const found = new Set<string>();
  for (const path of paths) if ((await stat(path).catch(() => undefined))?.isDirectory()) found.add(path);
  return found;
}

export async function assertFolderInside(root: string, path: string): Promise<void> {
  const [realRoot, real] = await Promise.all([realpath(root), realpath(path)]);
  if (real !== realRoot && !real.startsWith(realRoot.endsWith(sep) ? realRoot : realRoot + sep)) {
    throw new RyokanError(
      'forbidden',
      msg`[storage.folderLink] ${path} points outside its storage through a symbolic link`,
    );
  }
}

/** The errors of a file system that cannot create a hard link. */
export const linkErrors: readonly string[] = ['EPERM', 'ENOTSUP', 'EOPNOTSUPP', 'EMLINK'];

/**
 * Moves a staged file to its final name. Returns false if the name is taken. The move uses a hard link,
 * because a rename would overwrite an existing file. On file systems without hard links, the name is first
 * reserved with an empty file.
 */
export async function claim(staged: string, path: string, onPlaced?: () => void): Promise<boolean> {
  try {
    await link(staged, path);
  } catch (error) {
    const code = errorCode(error);
    // If both names refer to the same file, an earlier claim was interrupted, so complete it.
    if (code === 'EEXIST' && !(await isSameFile(staged, path))) return false;
    if (!['EEXIST', ...linkErrors].includes(code)) throw error;
    if (code !== 'EEXIST') return claimWithoutLinks(staged, path, onPlaced);
  }
  // Report the new name before removing the staging file. Until the name is reported, the undo step can find
  // the volume only through the staging file.
  onPlaced?.();
  await unlink(staged);
  await syncFolder(dirname(path));
  return true;
}

export async function isSameFile(path: string, other: string): Promise<boolean> {
  const [a, b] = await Promise.all([lstat(path), lstat(other).catch(() => undefined)]);
  return b !== undefined && a.ino === b.ino && a.dev === b.dev;
}

async function claimWithoutLinks(staged: string, path: string, onPlaced?: () => void): Promise<boolean> {
  try {
    await (await open(path, 'wx')).close();
  } catch (error) {
    if (errorCode(error) === 'EEXIST') return false;
    throw error;
  }
  onPlaced?.();
  await rename(staged, path).catch(async (error: unknown) => {
    // A network file system can report a failure although the rename has happened.
    if (await lstat(staged).catch(() => undefined)) await unlink(path).catch(() => {});
    throw error;
  });
  await syncFolder(dirname(path));
  return true;
}

/**
 * Assigns a new image the requested name or the next free disk number. `take` tries to give the image a file
 * name and returns false if that name is in use. Rejects with 'exists' if the requested name is taken.
 */
export async function takeImageName(
  layout: DirLayout,
  { vmid, format, name: wanted, reserved = [] }: Naming & { vmid: number; format: ImageFormat },
  take: (file: string) => Promise<boolean>,
): Promise<string> {
  if (wanted !== undefined) {
    if (!(await take(wanted))) throw exists(`${vmid}/${wanted}`);
    return wanted;
  }
  for (;;) {
    // Reread the directory on each attempt, because another process may have taken the name.
    const taken = [...reserved, ...(await readdir(layout.imageFolder(vmid)))];
    const file = `${imagePrefix(format)}-${vmid}-disk-${freeDiskNumber(vmid, taken)}.${format}`;
    if (await take(file)) return file;
  }
}

/**
 * Changes the owner of a root-owned image to the guest user and returns true on success. Skips a file with
 * more than one hard link, because the file may not belong to this storage. Errors are ignored, since QEMU
 * reports an inaccessible image.
 */
export async function chownToGuestUser(path: string, owner: Owner): Promise<boolean> {
  const flags = constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK;
  const file = await open(path, flags).catch(() => undefined);
  try {
    const stats = await file?.stat();
    if (!stats?.isFile() || stats.uid !== 0 || stats.nlink !== 1 || owner.uid === 0) return false;
    await file?.chown(owner.uid, stats.gid);
    return true;
  } catch {
    return false;
  } finally {
    await file?.close();
  }
}

/**
 * Lets the guest user pass through the folders from `root` down to an image, if only root can. That applies to a
 * folder of Proxmox VE, and to one whose creation was interrupted before it got its mode. Errors are ignored, since
 * QEMU reports an inaccessible image.
 */
export async function openFoldersToGuestUser(root: string, image: string, owner: Owner): Promise<void> {
  for (let path = dirname(image); path.length >= root.length && path !== sep; path = dirname(path)) {
    const stats = await lstat(path).catch(() => undefined);
    if (!stats?.isDirectory() || stats.uid !== 0 || stats.mode & constants.S_IXOTH) continue;
    // A folder that was opened without a group `kvm` has the user's own group. The administrator has chosen any other.
    if (![0, owner.gid].includes(stats.gid) || stats.gid === guestGroupId(owner)) continue;
    // The group changes last, so that an interrupted change is repeated.
    await chmod(path, (stats.mode & 0o7757) | constants.S_IXGRP)
      .then(() => lchown(path, 0, guestGroupId(owner)))
      .catch(() => {});
  }
}

/**
 * Sets the mode and owner of a file without following symlinks, then syncs its content and attributes to
 * disk.
 */
export async function finalizeFile(path: string, mode: number, owner: Owner | undefined): Promise<void> {
  const file = await openForSync(path, constants.O_NOFOLLOW);
  try {
    if (owner) await file.chown(owner.uid, owner.gid);
    await file.chmod(mode);
    await file.sync();
  } finally {
    await file.close();
  }
}
