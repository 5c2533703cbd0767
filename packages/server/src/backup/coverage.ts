/** Reports which disks of a guest are included in its backups, to show what a job covers. */
import type { ConfigStore } from '../config-store/store.ts';
import { type GuestType, salvageGuest } from '../guests/core/guest-store.ts';
import { disksInBackup } from '../guests/qemu/point-in-time/read-vm.ts';
import { volumesInBackup } from './container/archive-container.ts';

export interface CoveredDisk {
  /** Config key, such as `scsi0` or `rootfs`. */
  readonly key: string;
  readonly volume: string;
  readonly included: boolean;
}

/** Lists the disks of a guest on any node. Returns an empty list if its config cannot be read. */
export function coveredDisks(store: ConfigStore, type: GuestType, node: string, vmid: number): CoveredDisk[] {
  try {
    const { properties } = salvageGuest(store, type, node, vmid).file;
    const { included, excluded } =
      type === 'qemu' ? disksInBackup(properties) : containerDisks(volumesInBackup(properties));
    const rows = (disks: typeof included, isIncluded: boolean) =>
      disks.map(({ key, volid }) => ({ key, volume: volid, included: isIncluded }));
    return [...rows(included, true), ...rows(excluded, false)];
  } catch {
    return [];
  }
}

function containerDisks({ included, excluded }: ReturnType<typeof volumesInBackup>) {
  const disksOf = (volumes: typeof included) =>
    volumes.map(({ key, value }) => ({ key, volid: value.volume }));
  return { included: disksOf(included), excluded: disksOf(excluded) };
}
