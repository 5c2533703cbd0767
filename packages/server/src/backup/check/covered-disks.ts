/** Lists which disks of a guest a backup includes. */
import type { ConfigStore } from '../../config-store/store.ts';
import type { ConfigProperties } from '../../guests/core/config/config-file.ts';
import { parseSize } from '../../guests/core/config/disk-size.ts';
import { type GuestType, guestProperties } from '../../guests/core/guest-store.ts';
import { volumesIn } from '../core/replaced-volumes.ts';
import { backupStrategies } from '../strategies.ts';

export interface CoveredDisk {
  /** Config key, such as `scsi0` or `rootfs`. */
  readonly key: string;
  readonly volume: string;
  readonly included: boolean;
  /** Configured size in bytes, or 0 if the config has none. */
  readonly size: number;
}

/** Each scrape of the metrics asks about every guest, and an unchanged config keeps its parsed object. */
const known: Record<GuestType, WeakMap<ConfigProperties, readonly CoveredDisk[]>> = {
  qemu: new WeakMap(),
  lxc: new WeakMap(),
};

/** Lists the disks of a guest on any node. Returns an empty list if its config cannot be read. */
export function coveredDisks(
  store: ConfigStore,
  type: GuestType,
  node: string,
  vmid: number,
): readonly CoveredDisk[] {
  try {
    const properties = guestProperties(store, type, node, vmid);
    return known[type].getOrInsertComputed(properties, () => disksIn(type, properties));
  } catch {
    return [];
  }
}

function disksIn(type: GuestType, properties: ConfigProperties): CoveredDisk[] {
  const { included, excluded } = backupStrategies[type].writer.coverage(properties);
  const sizeOf = (key: string) =>
    parseSize(/(?:^|,)size=([^,]+)/.exec(properties[key] ?? '')?.[1] ?? '') ?? 0;
  const rows = (disks: typeof included, isIncluded: boolean) =>
    disks.map(({ key, volid }) => ({ key, volume: volid, included: isIncluded, size: sizeOf(key) }));
  return [...rows(included, true), ...rows(excluded, false)];
}

export const coveredBytes = (store: ConfigStore, type: GuestType, node: string, vmid: number): number =>
  coveredDisks(store, type, node, vmid).reduce((sum, { included, size }) => sum + (included ? size : 0), 0);

/** Names all data of a guest that a backup lacks. `withoutFiles` has the keys of included disks of which it has nothing. */
export function disksLeftOut(
  type: GuestType,
  properties: ConfigProperties,
  withoutFiles: ReadonlySet<string>,
): string[] {
  const { driver, writer } = backupStrategies[type];
  const { included, excluded, hostPaths = [] } = writer.coverage(properties);
  const unused = volumesIn(driver, properties).filter(({ key }) => driver.config.unusedKeys.includes(key));
  const disks = [
    ...included.filter(({ key }) => withoutFiles.has(key)),
    ...excluded,
    ...hostPaths,
    ...unused,
  ];
  return [...new Set(disks.map(({ key, volid }) => `${key} (${volid})`))];
}
