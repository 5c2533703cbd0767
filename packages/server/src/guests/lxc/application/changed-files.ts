/**
 * Decides which files of an application's root file system go into the root of a new image. As with the configuration
 * files of a Debian package, a file that only one side has changed has that side's version, and one that both have
 * changed is a conflict.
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
  /** Returns undefined unless the path is a small file. */
  checksumOf(path: string): number | undefined;
}

export interface ChangedFiles {
  readonly kept: readonly string[];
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
  return { kept, left };
}
