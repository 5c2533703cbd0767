/** Lists which disks of a guest a backup includes. */
import type { ConfigStore } from '../../config-store/store.ts';
import { parseSize } from '../../guests/core/config/disk-size.ts';
import { type GuestType, salvageGuest } from '../../guests/core/guest-store.ts';
import { backupStrategies } from '../strategies.ts';

export interface CoveredDisk {
  /** Config key, such as `scsi0` or `rootfs`. */
  readonly key: string;
  readonly volume: string;
  readonly included: boolean;
  /** Configured size in bytes, or 0 if the config has none. */
  readonly size: number;
}

/** Lists the disks of a guest on any node. Returns an empty list if its config cannot be read. */
export function coveredDisks(store: ConfigStore, type: GuestType, node: string, vmid: number): CoveredDisk[] {
  try {
    const { properties } = salvageGuest(store, type, node, vmid).file;
    const { included, excluded } = backupStrategies[type].writer.coverage(properties);
    const sizeOf = (key: string) =>
      parseSize(/(?:^|,)size=([^,]+)/.exec(properties[key] ?? '')?.[1] ?? '') ?? 0;
    const rows = (disks: typeof included, isIncluded: boolean) =>
      disks.map(({ key, volid }) => ({ key, volume: volid, included: isIncluded, size: sizeOf(key) }));
    return [...rows(included, true), ...rows(excluded, false)];
  } catch {
    return [];
  }
}

export const coveredBytes = (store: ConfigStore, type: GuestType, node: string, vmid: number): number =>
  coveredDisks(store, type, node, vmid).reduce((sum, { included, size }) => sum + (included ? size : 0), 0);
