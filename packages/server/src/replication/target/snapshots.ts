/** Manages a guest's snapshots in its replica on another node. */

import { withoutBase } from '@ryokan/api/schema/volume-id.ts';
import type { ConfigProperties, GuestConfigFile } from '../../guests/core/config/config-file.ts';
import { parseSize } from '../../guests/core/config/disk-size.ts';
import { renameVolumes } from '../../guests/core/copy/volume-switch.ts';
import type { GuestDriver } from '../../guests/core/driver.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { volumeExists } from '../../guests/core/owned-volumes.ts';
import { driverOf, hasSnapshot } from '../../guests/core/snapshots/operations.ts';
import { keepsSnapshots } from '../../storage/core/volumes.ts';
import { isHeldSnapshot } from '../../storage/images/image-names.ts';
import type { ReplicaSnapshot, SnapshotDisk } from '../../transfer/increment/format.ts';

/**
 * Returns the guest's complete snapshots, oldest first. `has` reports whether a volume is part of the
 * replica. It receives the volume ID without the base prefix of a linked clone.
 */
export function replicaSnapshots(
  driver: GuestDriver,
  { snapshots }: GuestConfigFile,
  has: (volid: string) => boolean,
): ReplicaSnapshot[] {
  const timeOf = (name: string) => Number(snapshots[name]?.snaptime ?? 0);
  // Depth in the snapshot tree breaks ties between snapshots taken in the same second.
  const depthOf = (name: string): number => {
    const seen = new Set<string>();
    for (let next: string | undefined = name; next !== undefined && !seen.has(next);)
      next = snapshots[seen.add(next) && next]?.parent;
    return seen.size;
  };
  return Object.keys(snapshots)
    .filter((name) => snapshots[name]?.snapstate === undefined)
    .sort((a, b) => timeOf(a) - timeOf(b) || depthOf(a) - depthOf(b))
    .flatMap((name) => {
      const section = snapshots[name] ?? {};
      const disks = disksIn(driver, section).filter(({ volid }) => has(volid));
      const memory = section.vmstate !== undefined && has(section.vmstate) ? { memory: section.vmstate } : {};
      return disks.length > 0 ? [{ name, time: timeOf(name), disks, ...memory }] : [];
    });
}

/**
 * Returns the disks in a snapshot's config section. Disks that are not storage volumes are skipped so that
 * they cannot block a guest's start.
 */
export const disksIn = (driver: GuestDriver, section: ConfigProperties): SnapshotDisk[] =>
  Object.entries(section).flatMap(([key, text]) => {
    const volid = driver.config.isVolumeKey(key) ? driver.config.volumeOf(key, text) : undefined;
    if (volid === undefined) return [];
    const size = /(?:^|,)size=([^,]+)/.exec(text)?.[1];
    return [{ volid: withoutBase(volid), size: parseSize(size ?? '') ?? 0 }];
  });

export const volumesIn = ({ disks, memory }: ReplicaSnapshot): string[] => [
  ...disks.map(({ volid }) => volid),
  ...(memory === undefined ? [] : [memory]),
];

export const hasDisk = (snapshot: ReplicaSnapshot, volid: string): boolean =>
  snapshot.disks.some((disk) => disk.volid === volid);

/** Returns true if both are the same snapshot and cover the same volumes. */
export const isSameReplicaSnapshot = (snapshot: ReplicaSnapshot, other: ReplicaSnapshot): boolean =>
  snapshot.name === other.name &&
  snapshot.time === other.time &&
  volumesIn(snapshot).sort().join() === volumesIn(other).sort().join();

/** Takes the snapshot on the volumes that do not have it yet. The volumes must not be open in any process. */
export async function takeReplicaSnapshot(
  services: GuestServices,
  { name, disks }: ReplicaSnapshot,
): Promise<void> {
  for (const { volid } of disks) {
    if (await hasSnapshot(services, volid, name)) continue;
    const { driver: storageDriver, name: volume } = await driverOf(services, volid);
    await storageDriver.snapshotCreate(volume, name);
  }
}

/** Removes the snapshots of a volume that match the predicate. Does nothing if the volume does not exist. */
export async function removeReplicaSnapshots(
  services: GuestServices,
  volid: string,
  shouldRemove: (snapshot: string) => boolean,
): Promise<void> {
  if (!(await volumeExists(services, volid))) return;
  const { driver: storageDriver, name } = await driverOf(services, volid);
  const { format } = await storageDriver.info(name);
  if (!keepsSnapshots(storageDriver.capabilities, format)) return;
  const unwanted = (await storageDriver.snapshotList(name)).filter((snapshot) => shouldRemove(snapshot));
  if (unwanted.some(isHeldSnapshot)) await services.storage.releaseHeld(volid);
  for (const snapshot of unwanted)
    if (!isHeldSnapshot(snapshot)) await storageDriver.snapshotDelete(name, snapshot);
}

/**
 * Returns the config with each replica volume renamed to its ID on this node. A linked clone on the source
 * may be a standalone volume here.
 */
export async function withLocalVolumeIds(
  { storage }: Pick<GuestServices, 'storage'>,
  driver: GuestDriver,
  file: GuestConfigFile,
  volids: readonly string[],
): Promise<GuestConfigFile> {
  const names = new Map<string, string>();
  for (const volid of volids.map(withoutBase)) names.set(volid, (await storage.info(volid)).volid);
  return renameVolumes(driver.config, file, (volid) => names.get(withoutBase(volid)) ?? volid);
}
