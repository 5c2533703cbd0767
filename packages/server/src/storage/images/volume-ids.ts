/** Translates between the volume names of drivers and the volume IDs that callers of the storage manager use. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { formatVolumeId, parseVolumeId, parseVolumeName } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';

/** Returns the VMID of the guest that owns the image. */
export const ownerOf = (volid: string): number => parseVolumeName(parseVolumeId(volid).name).vmid ?? 0;

/** Also accepts the ID of any other volume, and a path. */
export const isEncrypted = (volid: string): boolean => !volid.startsWith('/') && volid.endsWith('.luks');

/**
 * Runs `make`, which creates a volume and returns its name. `notify` is called exactly once with the volume
 * ID: as soon as the driver reports the name, or else when `make` returns.
 */
export async function createAndReportOnce(
  storage: string,
  notify: ((volid: string) => void) | undefined,
  make: (onPlaced: (name: string) => void) => Promise<string>,
): Promise<string> {
  let notified = false;
  const onPlaced = (name: string) => {
    if (!notified) notify?.(formatVolumeId(storage, name));
    notified = true;
  };
  const name = await make(onPlaced);
  onPlaced(name);
  return formatVolumeId(storage, name);
}

/**
 * Rewrites a driver's not-found error to use the full volume ID, which users know, instead of the name within
 * the storage.
 */
export async function withVolumeIdInErrors<T>(volid: string, action: Promise<T>): Promise<T> {
  try {
    return await action;
  } catch (error) {
    if (error instanceof RyokanError && error.code === 'not-found' && /^volume /.test(error.message)) {
      throw new RyokanError('not-found', msg`[storage.volumeMissing] volume '${volid}' does not exist`, {
        cause: error,
      });
    }
    throw error;
  }
}
