/**
 * Builds the names of VM volumes other than numbered disks, such as `vm-100-cloudinit` and
 * `vm-100-state-before`.
 */
import type { ImageFormat } from '@ryokan/api/schema/volume-id.ts';
import type { StorageDriver } from '../../storage/core/driver.ts';

/**
 * Returns the name for a new volume. The format is appended as an extension if the storage uses extensions.
 */
export function volumeName(
  driver: StorageDriver,
  vmid: number,
  purpose: string,
  format: ImageFormat,
): string {
  const stem = `vm-${vmid}-${purpose}`;
  return driver.capabilities.flatNames ? stem : `${stem}.${format}`;
}
