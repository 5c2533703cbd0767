/**
 * Finds disks that an earlier guest left behind under its VMID. A new guest with that VMID would own them, so
 * the VMID is not free while they exist.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import { isOn } from '../../storage/core/config/storage-config.ts';
import type { StorageConfig } from '../../storage/core/driver.ts';
import type { StorageManager, Volume } from '../../storage/core/manager.ts';

/** A storage that does not respond within this time is skipped, so that it cannot block guest creation. */
const storageTimeoutMs = 5000;

/** Storages with a search that has timed out and is still pending. They are skipped without another wait. */
const unresponsive = new WeakSet<StorageConfig>();

export async function leftoverVolumes(
  storage: Pick<StorageManager, 'configs' | 'list'>,
  vmid: number,
): Promise<(Volume & { readonly storage: string })[]> {
  const searches = storage.configs().map(async (config) => {
    if (isOn(config.properties.disable) || unresponsive.has(config)) return [];
    const search = storage.list(config.storage, { content: 'images', vmid }).catch(() => []);
    const found = await Promise.race([search, sleep(storageTimeoutMs, undefined, { ref: false })]);
    if (!found) {
      unresponsive.add(config);
      void search.then(() => unresponsive.delete(config));
      return [];
    }
    return found.map((volume) => ({ ...volume, storage: config.storage }));
  });
  return (await Promise.all(searches)).flat();
}
