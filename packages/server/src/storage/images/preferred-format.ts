/** Chooses the format of a new image for which the user has not requested one. */
import type { StorageCapabilities, VolumeFormat } from '../core/driver.ts';

type Formats = Pick<StorageCapabilities, 'imageFormats' | 'snapshot'>;

/** Returns true if the storage defaults to raw and cannot snapshot an image of this format, as with qcow2 on btrfs. */
export const prefersRaw = ({ imageFormats, snapshot }: Formats, format: VolumeFormat): boolean =>
  (format === 'qcow2' || format === 'vmdk') &&
  imageFormats[0] === 'raw' &&
  snapshot.includes('raw') &&
  !snapshot.includes(format);

/** Returns `format` if the storage supports it and does not prefer raw, and otherwise the storage's default. */
export function preferredFormat(capabilities: Formats, format: string | undefined): VolumeFormat {
  const [fallback = 'raw'] = capabilities.imageFormats;
  const known = capabilities.imageFormats.find((candidate) => candidate === format);
  return known === undefined || prefersRaw(capabilities, known) ? fallback : known;
}
