/**
 * Finds where a container backup has the files of its mount points. The files of `mp=/lib/x` are stored as `usr/lib/x`
 * if `/lib` is a symbolic link, so the restore must mount the volume there before the link exists.
 */
import { posix } from 'node:path';
import type { ConfigProperties } from '../../guests/core/config/config-file.ts';
import { containerVolumes } from '../../guests/lxc/volumes/task-mount.ts';
import { encodeName, parentOf } from '../../util/file-name.ts';
import type { BackupSource } from '../core/source.ts';
import { scanEntries } from './browse/scan.ts';
import { excludeFileName } from './changes/pxar-exclude.ts';

/** Maximum number of symbolic links in one path, as in the kernel. */
const maxSymlinks = 40;

export interface MountsInBackup {
  /** The link-free path of each mount point volume, by key. */
  readonly paths: Readonly<Record<string, string>>;
  /** Keys of the volumes for which no file was found. An exclude pattern may have matched all of their files. */
  readonly withoutFiles: readonly string[];
}

/**
 * Reads the backup only until it has seen a file of each volume, or has passed the directory of a mount point that has
 * none.
 */
export async function findMounts(
  backup: BackupSource,
  values: ConfigProperties,
  signal: AbortSignal,
): Promise<MountsInBackup> {
  const mounts = containerVolumes(values).flatMap(({ key, value: { mp } }) => (mp ? [{ key, mp }] : []));
  const configured = mounts.map(({ mp }) => posix.resolve('/', mp));
  const unseen = new Set(configured);
  const withoutFileYet = new Set(['/', ...configured]);
  const links = new Map<string, string>();
  const foldersWithFiles = new Set<string>();
  const seenAll = new AbortController();
  const location = { backup, place: '', signal: AbortSignal.any([signal, seenAll.signal]) };
  await scanEntries(location, ({ entry }) => {
    const path = `/${entry.path}`;
    if (entry.type === 'symlink') links.set(path, entry.link);
    // Directories and the file with the patterns remain in a backup from which all data is excluded.
    if (entry.type === 'folder') unseen.delete(path);
    else if (posix.basename(path) !== excludeFileName) {
      foldersWithFiles.add(parentOf(path));
      withoutFileYet.delete(mountOf(path, configured));
    }
    if (unseen.size === 0 && ![...withoutFileYet].some((mount) => isWithin(path, mount))) seenAll.abort();
    // Damage is reported when the backup is unpacked, where the user can choose to ignore it.
  }).catch(() => signal.throwIfAborted());
  const paths = Object.fromEntries(mounts.map(({ key, mp }) => [key, followLinks(mp, links) ?? mp]));
  const resolved = Object.values(paths);
  const withFiles = new Set([...foldersWithFiles].map((folder) => mountOf(folder, resolved)));
  const empty = Object.entries({ rootfs: '/', ...paths }).filter(([, path]) => !withFiles.has(path));
  return { paths, withoutFiles: empty.map(([key]) => key) };
}

const isWithin = (path: string, folder: string): boolean =>
  folder === '/' || `${path}/`.startsWith(`${folder}/`);

/** Returns the innermost mount path that contains `path`, or `/` for the root file system. */
export const mountOf = (path: string, mounts: readonly string[]): string =>
  mounts.reduce(
    (found, mount) => (mount.length > found.length && isWithin(path, mount) ? mount : found),
    '/',
  );

/** Returns undefined for a loop, and for a result that no volume can be mounted on. */
function followLinks(path: string, links: ReadonlyMap<string, string>): string | undefined {
  const rest = path.split('/');
  let [resolved, followed] = ['/', 0];
  for (let name = rest.shift(); name !== undefined; name = rest.shift()) {
    const next = posix.join(resolved, name);
    const target = links.get(next);
    if (target === undefined) resolved = next;
    else {
      if (++followed > maxSymlinks) return undefined;
      if (target.startsWith('/')) resolved = '/';
      rest.unshift(...target.split('/'));
    }
  }
  const isUtf8 = encodeName(resolved).equals(Buffer.from(resolved));
  return resolved !== '/' && isUtf8 ? resolved : undefined;
}
