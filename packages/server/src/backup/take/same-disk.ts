/**
 * Returns whether the backup storage is on the same disk or in the same Ceph cluster as the guest, in which case
 * one failure would destroy both.
 */

import { stat } from 'node:fs/promises';
import { RyokanError } from '@ryokan/api/errors.ts';
import { splitList } from '@ryokan/api/schema/formats.ts';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { readCephConf } from '../../ceph/config/documents.ts';
import { addressesIn } from '../../ceph/config/monitor-addresses.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { guestOwner } from '../../guests/core/guest-store.ts';
import { loadLocalGuest } from '../../guests/guest.ts';
import { backupFolder } from '../../storage/core/backup-folder.ts';
import type { StorageConfig } from '../../storage/core/driver.ts';
import { backingDisks } from '../../storage/hardware/disks/backing-disks.ts';
import { backupStrategies } from '../strategies.ts';

export async function isOnDiskOf(services: GuestServices, vmid: number, storage: string): Promise<boolean> {
  const owner = guestOwner(services.store, vmid);
  const folder = backupFolder(await services.storage.driver(storage));
  if (!owner || folder === undefined) return false;
  const { dev } = await stat(folder);
  const { properties } = loadLocalGuest(services, owner.type, vmid).config;
  const backupDisks = await backingDisks(folder);
  const backupMonitors = cephMonitorsOf(services, services.storage.config(storage));
  for (const { volid } of backupStrategies[owner.type].writer.coverage(properties).included) {
    const config = volid.startsWith('/') ? undefined : services.storage.config(parseVolumeId(volid).storage);
    if (config && cephMonitorsOf(services, config).some((monitor) => backupMonitors.includes(monitor)))
      return true;
    const path = await pathOf(services, volid);
    if (path === undefined) continue;
    const image = await stat(path).catch(() => undefined);
    if (image?.dev === dev && !image.isBlockDevice()) return true;
    if (backupDisks.length === 0) continue;
    if ((await backingDisks(path, config?.properties)).some((disk) => backupDisks.includes(disk)))
      return true;
  }
  return false;
}

/** Identifies the Ceph cluster of a storage by the names and addresses of its monitors. Empty for other storages. */
function cephMonitorsOf(
  { store }: GuestServices,
  { type, properties: { monhost } }: StorageConfig,
): string[] {
  if (type !== 'rbd' && type !== 'cephfs') return [];
  if (monhost !== undefined) return [...splitList(monhost), ...addressesIn(monhost)];
  // All storages without `monhost` use this file, even if Ryokan does not manage their cluster.
  return ['/etc/ceph/ceph.conf', ...addressesIn(readCephConf(store)?.get('global', 'mon_host') ?? '')];
}

/** Returns undefined for a volume that QEMU reaches over the network. */
async function pathOf({ storage }: GuestServices, volid: string): Promise<string | undefined> {
  if (volid.startsWith('/')) return volid;
  try {
    return await storage.path(volid);
  } catch (error) {
    if (error instanceof RyokanError && error.code === 'unsupported') return undefined;
    throw error;
  }
}
