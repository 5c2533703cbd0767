/** Decides whether a copy may skip the zero ranges of its source. */
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import type { StorageManager } from '../core/manager.ts';
import { canSkipZeros } from '../core/volumes.ts';

/**
 * Returns true if a volume that has just been allocated reads as zeros. Thick storage may still hold the data of a
 * previous owner. An encrypted disk never reads as zeros, because its unwritten blocks decrypt to random data.
 */
export async function readsAsZeros(
  storage: Pick<StorageManager, 'driver' | 'info'>,
  volid: string,
): Promise<boolean> {
  if ((await storage.info(volid)).format === 'luks') return false;
  return canSkipZeros(await storage.driver(parseVolumeId(volid).storage));
}
