/**
 * Disks that an earlier guest has left under its VMID. The next guest of that number would own them, so the number is not
 * free while they are there.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { StorageManager, Volume } from '../../storage/manager.ts';
import { isOn } from '../../storage/storage-config.ts';

/** A storage that is silent for so long (ms) is left out: guests are created without it. */
const storagePatience = 5000;

export async function leftoverVolumes(
  storage: Pick<StorageManager, 'configs' | 'list'>,
  vmid: number,
): Promise<(Volume & { readonly storage: string })[]> {
  const searches = storage.configs().map(async (config) => {
    if (isOn(config.properties.disable)) return [];
    const search = storage.list(config.storage, { content: 'images', vmid }).catch(() => []);
    const found = await Promise.race([search, sleep(storagePatience, [], { ref: false })]);
    return found.map((volume) => ({ ...volume, storage: config.storage }));
  });
  return (await Promise.all(searches)).flat();
}
