/**
 * Finds where a container backup has the files of its mount points. The files of `mp=/lib/x` are stored as `usr/lib/x`
 * if `/lib` is a symbolic link, so the restore must mount the volume there before the link exists.
 */
import { posix } from 'node:path';
import type { ConfigProperties } from '../../guests/core/config/config-file.ts';
import { containerVolumes } from '../../guests/lxc/volumes/task-mount.ts';
import { encodeName } from '../../util/file-name.ts';
import type { BackupSource } from '../restore/source.ts';
import { scan } from './container-files.ts';

/** Maximum number of symbolic links in one path, as in the kernel. */
const maxSymlinks = 40;

/**
 * Returns the link-free path of each mount point volume, by key. Reads the backup only until it has seen the
 * directories of all of them.
 */
export async function resolveMountPaths(
  backup: BackupSource,
  values: ConfigProperties,
  signal: AbortSignal,
): Promise<Record<string, string>> {
  const mounts = containerVolumes(values).flatMap(({ key, value: { mp } }) => (mp ? [{ key, mp }] : []));
  if (mounts.length === 0) return {};
  const unseen = new Set(mounts.map(({ mp }) => posix.resolve('/', mp)));
  const links = new Map<string, string>();
  const seenAll = new AbortController();
  await scan({ backup, place: '', signal: AbortSignal.any([signal, seenAll.signal]) }, ({ entry }) => {
    const path = `/${entry.path}`;
    if (entry.type === 'symlink') links.set(path, entry.link);
    if (entry.type === 'folder' && unseen.delete(path) && unseen.size === 0) seenAll.abort();
    // Damage is reported when the backup is unpacked, where the user can choose to ignore it.
  }).catch(() => signal.throwIfAborted());
  return Object.fromEntries(mounts.map(({ key, mp }) => [key, followLinks(mp, links) ?? mp]));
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
