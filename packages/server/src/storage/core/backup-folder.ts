/**
 * Returns the backup directory of a storage, for files stored next to the backups. Returns undefined if the
 * storage does not keep backups as local files.
 */
import { dirname } from 'node:path';
import type { StorageDriver } from './driver.ts';

export function backupFolder(driver: StorageDriver): string | undefined {
  const { content, localPath } = driver.capabilities;
  if (!localPath || !content.includes('backup')) return undefined;
  // The file name is a placeholder. Only its directory is used.
  return dirname(driver.path('backup/vzdump-qemu-100-2026_01_31-23_59_59.vma'));
}
