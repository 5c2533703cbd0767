/** Chooses the storages that may hold the fleecing image of a disk. */
import { stat } from 'node:fs/promises';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import type { GuestDisk } from '../../guests/core/driver.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { isShared } from '../../storage/core/config/storage-config.ts';
import type { StorageConfig } from '../../storage/core/driver.ts';
import type { BackupSettings } from '../core/options.ts';
import type { TaskLog } from '../core/strategy.ts';
import { targetFolder } from '../core/target-folder.ts';

/** With less free space, the image would soon fill the storage that the guest writes to. */
const minFreeBytes = 1024 ** 3;
const reservedFraction = 0.05;

/**
 * Yields the requested storage, the disk's own, the VM's default (`fallback`), and then the other local storages. The
 * user has not chosen the latter for this VM, so they must have space even if the guest overwrites its whole disk.
 */
export async function* fleecingStorages(
  services: GuestServices,
  settings: BackupSettings,
  { key, volid }: GuestDisk,
  fallback: string,
  task: TaskLog,
): AsyncGenerator<string> {
  if (!settings.fleecing) return;
  const { storage } = services;
  const own = parseVolumeId(volid).storage;
  const { size } = await storage.info(volid);
  const preferred = [settings.scratch ?? own, own, fallback];
  const known = storage.configs().map((config) => config.storage);
  for (const id of new Set([...preferred.filter((name) => known.includes(name)), ...known])) {
    const isPreferred = preferred.includes(id);
    // The guest may be paused, so do not wait for the status of a server that is not a candidate.
    if (!isPreferred && isShared(storage.config(id))) continue;
    const { config, active, content, available, total } = await storage.summary(id);
    const isSpare = content.includes('images') && available - total * reservedFraction >= size;
    if (!isPreferred && !isSpare) continue;
    if (!active || (id !== settings.scratch && available < Math.min(size, minFreeBytes)))
      task.log(
        msg`[backup.fleecingNoSpace] ${key}: storage '${id}' has no space available for the fleecing image`,
      );
    // A stall of the disk's own storage blocks the guest with or without the image.
    else if (id !== own && (await stallsWithTarget(services, settings, config)))
      task.log(
        msg`[backup.fleecingOnTarget] ${key}: storage '${id}' is not used for the fleecing image, because it would stall together with the backup storage`,
      );
    else yield id;
  }
}

async function stallsWithTarget(
  { storage, paths }: GuestServices,
  { destination }: BackupSettings,
  { storage: id, properties: { server, path } }: StorageConfig,
): Promise<boolean> {
  const target = destination.kind === 'storage' ? storage.config(destination.storage) : undefined;
  if (server !== undefined && server === target?.properties.server) return true;
  const deviceOf = async (folder: string | undefined) =>
    folder === undefined ? undefined : (await stat(folder).catch(() => undefined))?.dev;
  const device = await deviceOf(await targetFolder(storage, destination));
  // The node cannot work without its own file system either.
  if (device === (await deviceOf(paths.root))) return false;
  return id === target?.storage || (device !== undefined && device === (await deviceOf(path)));
}
