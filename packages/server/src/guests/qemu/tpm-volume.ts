/** Chooses the size and format of the volume that holds the state of a TPM. */
import { existsSync } from 'node:fs';
import type { StorageCapabilities } from '../../storage/core/driver.ts';

export const tpmStateBytes = 4 * 1024 ** 2;

/** swtpm reaches every format other than raw through FUSE. See resources/tpm-export.ts. */
export const hasFuse = (): boolean => existsSync('/dev/fuse');

/** Returns qcow2 if the storage needs it for snapshots, and if swtpm can reach it. */
export function defaultTpmFormat({
  imageFormats,
  snapshot,
}: Pick<StorageCapabilities, 'imageFormats' | 'snapshot'>): 'raw' | 'qcow2' {
  const isNeeded = imageFormats.includes('qcow2') && snapshot.includes('qcow2') && !snapshot.includes('raw');
  return isNeeded && hasFuse() ? 'qcow2' : 'raw';
}
