/** Checks for storages whose directory is usable only while a file system is mounted on it. */
import { open, realpath } from 'node:fs/promises';
import { RyokanError } from '@ryokan/api/errors.ts';
import { splitList } from '@ryokan/api/schema/formats.ts';
import { storageTypeInfo } from '@ryokan/api/schema/storage-types.ts';
import { msg } from '@ryokan/api/text.ts';
import { readMounts } from '../../../host/mount-table.ts';
import { mountsItself } from '../config/storage-config.ts';
import type { StorageConfig } from '../driver.ts';
import { networkFileSystemOf, realPathWithoutBlocking } from './network-paths.ts';

export async function isMountPoint(path: string): Promise<boolean> {
  const real = await realpath(path).catch(() => undefined);
  return real !== undefined && (await readMounts()).some(({ point }) => point === real);
}

/**
 * Returns `is_mountpoint` for a new storage whose path is a mount point, so that it goes offline instead of filling the
 * system disk. In a cluster, the storage must be restricted to this node: on others, the path may be a plain directory.
 */
export async function mountPointDefault(
  type: string,
  values: { readonly path?: string; readonly nodes?: string; readonly is_mountpoint?: string },
  { node, isClustered }: { readonly node: string; readonly isClustered: boolean },
): Promise<{ readonly is_mountpoint?: 'yes' }> {
  const { path, nodes, is_mountpoint: chosen } = values;
  if (path === undefined || chosen !== undefined) return {};
  if (!storageTypeInfo(type)?.options.includes('is_mountpoint')) return {};
  if (nodes ? splitList(nodes).some((name) => name !== node) : isClustered) return {};
  // The check of the new storage reports a path that cannot be used.
  const real = await realPathWithoutBlocking(path).catch(() => undefined);
  return (await readMounts()).some(({ point }) => point === real) ? { is_mountpoint: 'yes' } : {};
}

/** `mount` is the `is_mountpoint` property, which is either a path or `yes` for the storage's own path. */
export function requiredMountPoint(root: string | undefined, mount: string | undefined): string | undefined {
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
    msg`[storage.notMounted] storage '${storage}' is offline: nothing is mounted at ${path}`,
  );
}

/** Makes `umount` of a local disk fail as busy, until the returned function is called. */
export async function holdMount(config: StorageConfig): Promise<() => Promise<void>> {
  const { path: root, is_mountpoint: mount } = config.properties;
  const path = mountsItself(config) ? undefined : (requiredMountPoint(root, mount) ?? root);
  const isLocal = path !== undefined && !(await networkFileSystemOf(path));
  // The storage's activation reports a missing directory.
  const directory = isLocal ? await open(path).catch(() => undefined) : undefined;
  return async () => directory?.close();
}
