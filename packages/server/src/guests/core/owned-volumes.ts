/** Finds and removes the storage volumes that belong to a guest. */

import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import type { VolumeDeletionGround } from '../../storage/deletion/rule.ts';
import type { Volume } from '../../storage/manager.ts';
import type { ConfigProperties } from './config/config-file.ts';
import type { GuestDriver } from './driver.ts';
import type { ChangeContext, GuestServices } from './guest-services.ts';

/**
 * Returns all volumes that a guest owns across all storages, except those that were set aside. Logs a warning for
 * each storage that cannot be listed.
 */
export async function volumesOfGuest(
  { storage }: Pick<GuestServices, 'storage'>,
  { volumes: { content } }: GuestDriver,
  vmid: number,
  context: Pick<ChangeContext, 'warn'>,
): Promise<Volume[]> {
  const found: Volume[] = [];
  for (const config of storage.configs()) {
    try {
      if (!(await storage.summary(config.storage)).content.includes(content)) continue;
      found.push(...(await storage.list(config.storage, { content, vmid })));
    } catch (error) {
      context.warn(msg('storage.skipped')`storage '${config.storage}' was skipped: ${textOf(error)}`);
    }
  }
  return found.filter(({ setAside }) => !setAside);
}

/** Returns the IDs of the storages that hold the volumes referenced by a config. */
export function storagesIn(
  properties: ConfigProperties,
  { config: { isVolumeKey, volumeOf } }: GuestDriver,
): string[] {
  const volumes = Object.entries(properties)
    .filter(([key]) => isVolumeKey(key))
    .flatMap(([key, text]) => volumeOf(key, text) ?? []);
  return [...new Set(volumes.map((volid) => parseVolumeId(volid).storage))];
}

export async function volumeExists(
  services: Pick<GuestServices, 'storage'>,
  volid: string,
): Promise<boolean> {
  try {
    await services.storage.info(volid);
    return true;
  } catch (error) {
    if (error instanceof RyokanError && error.code === 'not-found') return false;
    throw error;
  }
}

/** Removes a volume. Returns false if it did not exist. */
export async function removeVolumeIfExists(
  services: Pick<GuestServices, 'storage'>,
  volid: string,
  ground: VolumeDeletionGround,
): Promise<boolean> {
  try {
    await services.storage.remove(volid, ground);
    return true;
  } catch (error) {
    if (error instanceof RyokanError && error.code === 'not-found') return false;
    throw error;
  }
}
