/**
 * Finds disks that an earlier guest left behind under its VMID. A new guest with that VMID would own them, so
 * the VMID is not free while they exist.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { StorageManager, Volume } from '../../storage/manager.ts';
import { isOn } from '../../storage/storage-config.ts';

/** A storage that does not respond within this time is skipped, so that it cannot block guest creation. */
const storageTimeoutMs = 5000;

export async function leftoverVolumes(
  storage: Pick<StorageManager, 'configs' | 'list'>,
  vmid: number,
): Promise<(Volume & { readonly storage: string })[]> {
  const searches = storage.configs().map(async (config) => {
    if (isOn(config.properties.disable)) return [];
    const search = storage.list(config.storage, { content: 'images', vmid }).catch(() => []);
    const found = await Promise.race([search, sleep(storageTimeoutMs, [], { ref: false })]);
    return found.map((volume) => ({ ...volume, storage: config.storage }));
  });
  return (await Promise.all(searches)).flat();
}
