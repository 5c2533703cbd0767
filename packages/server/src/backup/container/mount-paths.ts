/**
 * Finds where a container backup has the files of its mount points. The files of `mp=/lib/x` are stored as `usr/lib/x`
 * if `/lib` is a symbolic link, so the restore must mount the volume there before the link exists.
 */
import { posix } from 'node:path';
import type { ConfigProperties } from '../../guests/core/config/config-file.ts';
import { containerVolumes } from '../../guests/lxc/volumes/task-mount.ts';
import { encodeName, parentOf } from '../../util/file-name.ts';
import type { BackupSource } from '../restore/source.ts';
import { excludeFileName } from './changes/pxar-exclude.ts';
import { scan } from './container-files.ts';

/** Maximum number of symbolic links in one path, as in the kernel. */
const maxSymlinks = 40;

export interface MountsInBackup {
  /** The link-free path of each mount point volume, by key. */
  readonly paths: Readonly<Record<string, string>>;
  /** Keys of the volumes for which no file was found. An exclude pattern may have matched all of their files. */
  readonly withoutFiles: readonly string[];
}

/**
 * Reads the backup only until it has seen a file of the root file system, the directory of each mount point, and the
 * entry after it. Without mount points, nothing is read: a backup that excludes all files fails.
 */
export async function findMounts(
  backup: BackupSource,
  values: ConfigProperties,
  signal: AbortSignal,
): Promise<MountsInBackup> {
  const mounts = containerVolumes(values).flatMap(({ key, value: { mp } }) => (mp ? [{ key, mp }] : []));
  if (mounts.length === 0) return { paths: {}, withoutFiles: [] };
  const unseen = new Set(mounts.map(({ mp }) => posix.resolve('/', mp)));
  const links = new Map<string, string>();
  const foldersWithFiles = new Set<string>();
  const mountPrefixes = [...unseen].map((path) => `${path}/`);
  const isRootFile = (path: string) =>
    posix.basename(path) !== excludeFileName.toString() &&
    !mountPrefixes.some((prefix) => path.startsWith(prefix));
  let hasRootFile = false;
  const seenAll = new AbortController();
  await scan({ backup, place: '', signal: AbortSignal.any([signal, seenAll.signal]) }, ({ entry }) => {
    const path = `/${entry.path}`;
    if (entry.type === 'symlink') links.set(path, entry.link);
    if (path.endsWith('/lost+found')) return;
    foldersWithFiles.add(parentOf(path));
    hasRootFile ||= entry.type !== 'folder' && isRootFile(path);
    if (unseen.size === 0 && hasRootFile) seenAll.abort();
    if (entry.type === 'folder') unseen.delete(path);
    // Damage is reported when the backup is unpacked, where the user can choose to ignore it.
  }).catch(() => signal.throwIfAborted());
  const resolved = mounts.map(({ key, mp }) => ({ key, path: followLinks(mp, links) ?? mp }));
  const emptyMounts = resolved.filter(({ path }) => !foldersWithFiles.has(path)).map(({ key }) => key);
  return {
    paths: Object.fromEntries(resolved.map(({ key, path }) => [key, path])),
    withoutFiles: hasRootFile ? emptyMounts : ['rootfs', ...emptyMounts],
  };
}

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
