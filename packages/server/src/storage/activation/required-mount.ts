/** Keeps the data of a storage with `is_mountpoint` out of the directory below its mount, which is on the system disk. */
import { open } from 'node:fs/promises';
import type { StorageConfig } from '../driver.ts';
import { isMountPoint, requiredMountPoint } from './mount-point.ts';
import { networkFileSystemOf } from './network-paths.ts';

/** Does not access a mounted share, which may hang. */
export async function hasLostMount({ properties }: StorageConfig): Promise<boolean> {
  const path = requiredMountPoint(properties.path, properties.is_mountpoint);
  if (path === undefined || (await networkFileSystemOf(path))) return false;
  return !(await isMountPoint(path));
}

/** Makes `umount` of a local disk fail as busy until `work` has ended, also while `work` has no file open. */
export async function whileMounted<T>({ properties }: StorageConfig, work: () => Promise<T>): Promise<T> {
  const path = requiredMountPoint(properties.path, properties.is_mountpoint);
  if (path === undefined || (await networkFileSystemOf(path))) return work();
  // The storage's activation reports a missing directory.
  const directory = await open(path).catch(() => undefined);
  try {
    return await work();
  } finally {
    await directory?.close();
  }
}
