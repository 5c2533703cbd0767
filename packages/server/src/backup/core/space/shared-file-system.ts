/** Determines whether a backup directory takes its space from the node or from guests. */

import { resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { isBaseVolume } from '../../../guests/core/copy/base-volume.ts';
import type { GuestServices } from '../../../guests/core/guest-services.ts';
import { type Mount, readMounts } from '../../../host/mount-table.ts';
import { realPathWithoutBlocking } from '../../../storage/core/activation/network-paths.ts';
import { isForNode, isOn, mountPointOf, mountsItself } from '../../../storage/core/config/storage-config.ts';
import type { StorageConfig } from '../../../storage/core/driver.ts';
import { trashEntries } from '../../../storage/trash/entries.ts';
import { evictableBytes, type TrashServices } from '../../../storage/trash/trash.ts';

/** Another storage may be on a server that does not respond, which must not hold up the backup. */
const resolveTimeoutMs = 2000;

export type SpaceServices = Pick<GuestServices, 'storage' | 'paths' | 'settings'>;

/** Returns true if `folder` draws on the free space of the system or of the data folder. */
export async function isNodeFileSystem({ paths }: SpaceServices, folder: string): Promise<boolean> {
  const mounts = await readMounts();
  const own = poolOf(mounts, await realPathOf(folder));
  for (const path of ['/', '/var/log', paths.root])
    if (poolOf(mounts, await realPathOf(path)) === own) return true;
  return false;
}

/** A storage that allows disks but has none does not count, so that a dedicated backup disk can be used completely. */
export async function isSharedFileSystem(services: SpaceServices, folder: string): Promise<boolean> {
  if (await isNodeFileSystem(services, folder)) return true;
  const mounts = await readMounts();
  const own = poolOf(mounts, await realPathOf(folder));
  for await (const disks of diskListsIn(services, mounts, own)) if (disks?.length !== 0) return true;
  return false;
}

/** Returns by how many bytes the thin disks of guests can still grow in the file system of `folder`. */
export async function guestGrowthBytes(services: SpaceServices, folder: string): Promise<number> {
  const mounts = await readMounts();
  const growth = new Map<string, number>();
  for await (const disks of diskListsIn(services, mounts, poolOf(mounts, await realPathOf(folder))))
    for (const { volid, size, used } of disks ?? [])
      if (!isBaseVolume(volid)) growth.set(volid, Math.max(0, size - used));
  return [...growth.values()].reduce((sum, bytes) => sum + bytes, 0);
}

/** Lets the trash of the storages in the file system of `folder` make room for `bytes`. */
export async function makeRoomIn(services: SpaceServices, folder: string, bytes: number): Promise<void> {
  // A storage that is offline has no room to give.
  for (const id of await storagesAt(services, folder))
    await services.storage.makeRoom(id, bytes).catch(() => {});
}

/** Returns the bytes that `makeRoomIn` can free. */
export async function trashBytesIn(services: SpaceServices & TrashServices, folder: string): Promise<number> {
  if (trashEntries(services.store, services.settings.node).length === 0) return 0;
  return (await storagesAt(services, folder)).reduce((sum, id) => sum + evictableBytes(services, id), 0);
}

async function storagesAt({ storage, settings }: SpaceServices, folder: string): Promise<string[]> {
  const mounts = await readMounts();
  const pool = poolOf(mounts, await realPathOf(folder));
  const ids: string[] = [];
  for (const config of storage.configs()) {
    if (isOn(config.properties.disable) || !isForNode(config, settings.node)) continue;
    if ((await poolOfStorage(mounts, config)) === pool) ids.push(config.storage);
  }
  return ids;
}

/** Yields the guest disks of the storages in `pool`, or undefined for a storage that cannot be listed. */
async function* diskListsIn({ storage, settings }: SpaceServices, mounts: readonly Mount[], pool: string) {
  for (const config of storage.configs()) {
    if (isOn(config.properties.disable) || !isForNode(config, settings.node)) continue;
    if ((await poolOfStorage(mounts, config)) !== pool) continue;
    for (const content of ['images', 'rootdir'] as const)
      yield await storage.list(config.storage, { content }).catch(() => undefined);
  }
}

async function poolOfStorage(mounts: readonly Mount[], config: StorageConfig): Promise<string | undefined> {
  const { path, pool = '' } = config.properties;
  if (config.type === 'zfspool') return zfsPoolOf(pool);
  if (mountsItself(config)) return poolOf(mounts, mountPointOf(config));
  return path === undefined ? undefined : poolOf(mounts, await realPathOf(path));
}

/** Identifies the free space that `path` draws on. Subvolumes of btrfs and datasets of ZFS share that of their pool. */
function poolOf(mounts: readonly Mount[], path: string): string {
  const mount = mounts
    .filter(({ point }) => point === '/' || `${path}/`.startsWith(`${point}/`))
    .sort((a, b) => a.point.length - b.point.length)
    .at(-1);
  return mount?.type === 'zfs' ? zfsPoolOf(mount.source) : (mount?.device ?? '');
}

const zfsPoolOf = (dataset: string): string => `zfs:${dataset.split('/')[0]}`;

const realPathOf = (path: string): Promise<string> =>
  Promise.race([
    realPathWithoutBlocking(path).catch(() => resolve(path)),
    sleep(resolveTimeoutMs, path, { ref: false }),
  ]);
