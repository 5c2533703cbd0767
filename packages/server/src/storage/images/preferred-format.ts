/** Chooses the format of a new image for which the user has not requested one. */
import type { StorageCapabilities, VolumeFormat } from '../driver.ts';

/**
 * Returns `format` if the storage supports it, and otherwise the storage's default. A storage that defaults to raw
 * and cannot snapshot a qcow2 or vmdk image, such as btrfs, gets a raw image instead.
 */
export function preferredFormat(
  { imageFormats, snapshot }: Pick<StorageCapabilities, 'imageFormats' | 'snapshot'>,
  format: string | undefined,
): VolumeFormat {
  const [fallback = 'raw'] = imageFormats;
  const known = imageFormats.find((candidate) => candidate === format);
  if (known !== 'qcow2' && known !== 'vmdk') return known ?? fallback;
  return fallback === 'raw' && snapshot.includes('raw') && !snapshot.includes(known) ? 'raw' : known;
}
