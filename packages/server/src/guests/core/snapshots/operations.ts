/** Storage helpers for creating, removing and rolling back snapshots. */

import { RyokanError } from '@ryokan/api/errors.ts';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import type { StorageDriver, VolumeFormat } from '../../../storage/core/driver.ts';
import { snapshotFormats } from '../../../storage/core/volumes.ts';
import type { ConfigProperties } from '../config/config-file.ts';
import type { GuestDisk, GuestDriver } from '../driver.ts';
import type { GuestServices } from '../guest-services.ts';

/** Returns the storage driver for a volume and the volume's name within that storage. */
export async function driverOf(
  services: Pick<GuestServices, 'storage'>,
  volid: string,
): Promise<{ readonly driver: StorageDriver; readonly name: string }> {
  const { storage, name } = parseVolumeId(volid);
  return { driver: await services.storage.driver(storage), name };
}

/** Returns the disks that a snapshot of this config includes. */
export function snapshotDisks({ config, snapshots }: GuestDriver, properties: ConfigProperties): GuestDisk[] {
  const excluded = snapshots.excludedPaths?.(properties) ?? {};
  return config.disksOf(Object.fromEntries(Object.entries(properties).filter(([key]) => !(key in excluded))));
}

/**
 * Throws 'unsupported' if the disk's storage cannot snapshot the disk's format. The message suggests a fix.
 */
export async function assertSnapshotFormat(
  services: Pick<GuestServices, 'storage'>,
  formats: readonly VolumeFormat[],
  { key, volid }: GuestDisk,
  { acceptsCopies = false } = {},
): Promise<void> {
  const { driver, name } = await driverOf(services, volid);
  const { format } = await driver.info(name);
  const snapshot = acceptsCopies ? snapshotFormats(driver.capabilities) : driver.capabilities.snapshot;
  if (snapshot.includes(format)) return;
  const storage = parseVolumeId(volid).storage;
  const possible = snapshot.filter((candidate) => formats.includes(candidate));
  const help =
    possible.length > 0
      ? msg`[snapshot.otherFormat] Formats with snapshots on this storage: ${possible.join(', ')}. Move the disk to convert it`
      : msg`[snapshot.otherStorage] Move the disk to a storage with snapshots, such as one of type btrfs`;
  throw snapshotsUnsupportedError(
    msg`[snapshot.formatUnsupported] '${key}' on storage '${storage}' has the format ${format}. ${help}`,
  );
}

export function snapshotsUnsupportedError(reason: AnyText): RyokanError {
  return new RyokanError(
    'unsupported',
    msg`[storage.noSnapshots] snapshot feature is not available: ${reason}`,
  );
}

/** Returns whether the volume has a snapshot with this name. Returns false if the volume does not exist. */
export async function hasSnapshot(
  services: Pick<GuestServices, 'storage'>,
  volid: string,
  snapshot: string,
): Promise<boolean> {
  const { driver, name } = await driverOf(services, volid);
  try {
    return (await driver.snapshotList(name)).includes(snapshot);
  } catch (error) {
    if (error instanceof RyokanError && error.code === 'not-found') return false;
    throw error;
  }
}
