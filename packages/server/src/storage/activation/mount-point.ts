/** Checks for storages whose directory is usable only while a file system is mounted on it. */
import { open, realpath } from 'node:fs/promises';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { readMounts } from '../../host/mount-table.ts';
import type { StorageConfig } from '../driver.ts';
import { networkFileSystemOf } from './network-paths.ts';

export async function isMountPoint(path: string): Promise<boolean> {
  const real = await realpath(path).catch(() => undefined);
  return real !== undefined && (await readMounts()).some(({ point }) => point === real);
}

/** `mount` is the `is_mountpoint` property, which is either a path or `yes` for the storage's own path. */
function requiredMountPoint(root: string | undefined, mount: string | undefined): string | undefined {
  if (mount === undefined || /^(no|0|off|false)$/i.test(mount)) return undefined;
  return mount.startsWith('/') ? mount : root;
}

/** Throws 'state' if the required file system is not mounted. */
export async function assertStorageMounted(
  storage: string,
  root: string,
  mount: string | undefined,
): Promise<void> {
  const path = requiredMountPoint(root, mount);
  if (path === undefined || (await isMountPoint(path))) return;
  throw new RyokanError(
    'state',
    msg('storage.notMounted')`storage '${storage}' is offline: nothing is mounted at ${path}`,
  );
}

/** Makes `umount` of a local disk fail as busy, until the returned function is called. */
export async function holdMount({ properties }: StorageConfig): Promise<() => Promise<void>> {
  const path = requiredMountPoint(properties.path, properties.is_mountpoint);
  const isLocal = path !== undefined && !(await networkFileSystemOf(path));
  // The storage's activation reports a missing directory.
  const directory = isLocal ? await open(path).catch(() => undefined) : undefined;
  return async () => directory?.close();
}
