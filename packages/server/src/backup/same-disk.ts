/**
 * Returns whether the backup storage is on the same disk as the guest, in which case a disk failure would
 * destroy both.
 */

import { stat } from 'node:fs/promises';
import type { GuestServices } from '../guests/core/guest-services.ts';
import { guestOwner } from '../guests/core/guest-store.ts';
import { loadLocalGuest } from '../guests/guest.ts';
import { backupFolder } from '../storage/backup-folder.ts';
import { backupStrategies } from './strategies.ts';

export async function isOnDiskOf(services: GuestServices, vmid: number, storage: string): Promise<boolean> {
  const owner = guestOwner(services.store, vmid);
  const folder = backupFolder(await services.storage.driver(storage));
  if (!owner || folder === undefined) return false;
  const { dev } = await stat(folder);
  const { properties } = loadLocalGuest(services, owner.type, vmid).config;
  for (const { volid } of backupStrategies[owner.type].writer.coverage(properties).included) {
    const image = await stat(await services.storage.path(volid)).catch(() => undefined);
    if (image?.dev === dev && !image.isBlockDevice()) return true;
  }
  return false;
}
