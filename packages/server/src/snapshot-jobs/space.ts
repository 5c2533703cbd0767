/** Decides whether a guest's storages have room for another scheduled snapshot. */

import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import { snapshotDisks } from '../guests/core/snapshots/operations.ts';
import { guestDrivers } from '../guests/drivers.ts';
import type { StorageStatus } from '../storage/core/driver.ts';
import type { SnapshotGuest } from './jobs.ts';

/** After a snapshot, every overwrite takes new space, and the guests on a full pool lose writes. */
const maxUsedFraction = 0.9;

/** Returns why the guest must be skipped, or undefined if there is room. */
export async function lackOfSpace(
  { type, file }: SnapshotGuest,
  statusOf: (storage: string) => Promise<StorageStatus>,
): Promise<Text | undefined> {
  const disks = snapshotDisks(guestDrivers[type], file.properties);
  for (const storage of new Set(disks.map(({ volid }) => parseVolumeId(volid).storage))) {
    const { used, available, metadata = 0, inodes = 0, nearlyFull } = await statusOf(storage);
    const fraction = Math.max(used / (used + available || 1), metadata, inodes);
    if (fraction >= maxUsedFraction || nearlyFull)
      return msg`[snapshot.storageFull] storage '${storage}' is ${Math.floor(fraction * 100)} % full`;
  }
  return undefined;
}
