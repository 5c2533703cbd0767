/**
 * Decides which files of an application's root file system go into the root of a new image. As with the configuration
 * files of a Debian package, a file that only one side has changed has that side's version, and one that both have
 * changed is a conflict. A deletion is a change too.
 */
import type { ChangedFilesPolicy } from '@ryokan/api/methods/lxc/lxc-application.ts';
import { type FileList, type FileVersion, isSameVersion } from '../../../storage/sources/oci/file-list.ts';
import { parentOf } from '../../../util/file-name.ts';
import { fileListName } from '../template/image-files.ts';

/** All paths lack the leading slash. */
export interface Comparison {
  /** What the root file system has now. */
  readonly present: FileList;
  /** Undefined if the container has no list of its image's files. */
  readonly oldImage: FileList | undefined;
  readonly newImage: FileList;
  readonly mountPoints: readonly string[];
  /** Folders that are copied as a whole. */
  readonly volumes: readonly string[];
  /** Also true for a pipe, socket or device, which `present` omits. */
  exists(path: string): boolean;
  /** Returns undefined unless the path is a small file. */
  checksumOf(path: string): number | undefined;
}

export interface ChangedFiles {
  readonly kept: readonly string[];
  /** The files and folders to remove from the new root, each with all that it contains. */
  readonly deleted: readonly string[];
  /** The files that the policy does not keep. With `merge`, these are the conflicts. */
  readonly left: readonly string[];
}

const writtenByNode = ['etc/hostname', 'etc/hosts', 'etc/resolv.conf', 'etc/localtime', 'etc/timezone'];
const generated =
  /^(?:run|dev|proc|sys|lost\+found)(?:\/|$)|(?:^|\/)__pycache__(?:\/|$)|^etc\/ld\.so\.cache$/;
/** What an image has in these folders is a leftover of its build. */
const scratch = /^(?:tmp|var\/(?:tmp|log|cache))\//;

const isBelow = (path: string, folders: readonly string[]): boolean =>
  folders.some((folder) => path.startsWith(`${folder}/`));

/** The files that are created together with the root date it. Those of the image are older. */
const unpackedAt = (present: FileList): number =>
  Math.min(
    ...['lost+found', 'etc/hostname', 'etc/hosts', 'etc/resolv.conf'].map(
      (path) => present.get(path)?.mtime ?? Infinity,
    ),
  );

export function changedFiles(comparison: Comparison, policy: ChangedFilesPolicy): ChangedFiles {
  const { present, oldImage, newImage, mountPoints, volumes } = comparison;
  const since = unpackedAt(present);
  const isProtected = (path: string) => present.has(path.replace('etc/', 'etc/.pve-ignore.'));
  const isSkipped = (path: string) =>
    [fileListName, ...mountPoints, ...volumes].includes(path) ||
    generated.test(path) ||
    isBelow(path, volumes) ||
    (writtenByNode.includes(path) && !isProtected(path));
  const isUnchanged = (path: string, version: FileVersion) =>
    oldImage ? isSameVersion(version, oldImage.get(path)) : Number.isFinite(since) && version.mtime < since;
  const isBlocked = (folder: string): boolean =>
    folder !== '' && ((newImage.get(folder)?.kind ?? 'd') !== 'd' || isBlocked(parentOf(folder)));
  const isConflict = (path: string, { kind }: FileVersion) => {
    const next = newImage.get(path);
    if (isBlocked(parentOf(path)) || (next && (next.kind === 'd') !== (kind === 'd'))) return true;
    // A new volume is filled from the files that it covers.
    const isOwn = scratch.test(path) || isBelow(path, mountPoints) || writtenByNode.includes(path);
    return next !== undefined && !isOwn && !isSameVersion(next, oldImage?.get(path));
  };
  const [kept, left]: [string[], string[]] = [[], []];
  for (const [path, listed] of present) {
    if (isUnchanged(path, listed) || isSkipped(path)) continue;
    // A program may have rewritten the file with the same content.
    const isComparable = listed.kind === 'f' && (oldImage?.has(path) || newImage.has(path));
    const version = isComparable ? { ...listed, checksum: comparison.checksumOf(path) } : listed;
    if (isUnchanged(path, version) || isSameVersion(version, newImage.get(path))) continue;
    const isKept = policy === 'prefer-mine' || (policy !== 'discard' && !isConflict(path, version));
    (isKept ? kept : left).push(path);
  }
  const deletions = deletedFiles(comparison, policy, isSkipped);
  return { kept, deleted: deletions.deleted, left: [...left, ...deletions.left] };
}

/** Finds the files of the new image that the container has deleted, or whose folder it has. */
function deletedFiles(
  { present, exists, oldImage, newImage, mountPoints, volumes }: Comparison,
  policy: ChangedFilesPolicy,
  isSkipped: (path: string) => boolean,
): Omit<ChangedFiles, 'kept'> {
  if (!oldImage) return { deleted: [], left: [] };
  // A folder that has been replaced with a file or a link is a changed file, and decides for its content.
  const isInFolder = (path: string): boolean => {
    const parent = parentOf(path);
    return parent === '' || (exists(parent) ? present.get(parent)?.kind === 'd' : isInFolder(parent));
  };
  const isDeleted = (path: string): boolean =>
    path !== '' && !exists(path) && (oldImage.has(path) ? isInFolder(path) : isDeleted(parentOf(path)));
  // Image files below a mount point may have been unpacked into the volume.
  const isMounted = (path: string) =>
    isBelow(path, mountPoints) || [...mountPoints, ...volumes].some((mount) => isBelow(mount, [path]));
  const [gone, left] = [new Set<string>(), [] as string[]];
  for (const [path, next] of newImage) {
    if (!isDeleted(path) || isSkipped(path) || isMounted(path)) continue;
    const isConflict = !scratch.test(path) && !isSameVersion(next, oldImage.get(path));
    if (policy === 'prefer-mine' || (policy !== 'discard' && !isConflict)) gone.add(path);
    else left.push(path);
  }
  // A file that returns needs its folders.
  for (const path of left) for (let folder = parentOf(path); gone.delete(folder);) folder = parentOf(folder);
  return { deleted: [...gone].filter((path) => !gone.has(parentOf(path))), left };
}
