/** Determines which storages a migration uses, and checks that the target node has them. */

import { RyokanError } from '@ryokan/api/errors.ts';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import type { GuestDisk } from '../guests/core/driver.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import { storagesIn } from '../guests/core/owned-volumes.ts';
import type { Guest } from '../guests/guest.ts';
import { isOnNode, isOnThisNode } from '../placement/storages.ts';
import { isShared } from '../storage/core/config/storage-config.ts';
import { foreignOwner } from '../storage/deletion/foreign-volumes.ts';
import { mapName, type NameMapping } from './name-mapping.ts';
import type { ProposedMigration } from './strategy.ts';

type StorageServices = Pick<GuestServices, 'storage'>;

export const isSnapshotMemory = ({ snapshots }: Guest['config'], volid: string): boolean =>
  Object.values(snapshots).some(({ vmstate }) => vmstate === volid);

export const isOnlyInSnapshots = (
  { driver, config }: Pick<Guest, 'driver' | 'config'>,
  volid: string,
): boolean => !driver.config.referencesVolume({ ...config, snapshots: {} }, volid);

/**
 * Drops the volumes that are unused or only part of snapshots from a list of local volumes, if this node does not have them.
 * They stayed on another node in a failover. Their config entries are kept, and are valid again when the guest returns there.
 */
export async function withoutLeftBehind<V extends GuestDisk>(
  services: Pick<GuestServices, 'storage' | 'settings'>,
  { driver, config }: Pick<Guest, 'driver' | 'config'>,
  volumes: readonly V[],
): Promise<V[]> {
  const kept: V[] = [];
  for (const volume of volumes) {
    const { key, volid } = volume;
    const isUnused = driver.config.unusedKeys.includes(key) && !driver.config.inSnapshot(config, volid);
    const isSnapshotDisk =
      driver.config.inSnapshot(config, volid) && isOnlyInSnapshots({ driver, config }, volid);
    const isNeeded = !isUnused && !isSnapshotDisk && !isSnapshotMemory(config, volid);
    if (isNeeded || (await isOnThisNode(services, volid))) kept.push(volume);
  }
  return kept;
}

/** Throws 'state' for a local volume of another guest, because a migration would rename it and remove the original. */
export function assertOwnsLocalVolumes(vmid: number, volumes: readonly GuestDisk[]): void {
  for (const { volid } of volumes) {
    const owner = foreignOwner(volid, vmid);
    if (owner !== undefined)
      throw new RyokanError(
        'state',
        msg`[migration.foreignVolume] can't migrate local volume '${volid}': owned by other guest (owner = ${owner}). Detach it, or move it so that this guest gets its own copy`,
      );
  }
}

/** Returns the source and target storages of the guest's local volumes. */
export function involvedStorages(
  { storage }: StorageServices,
  { config, driver }: Guest,
  targets: NameMapping,
): string[] {
  return storagesIn(config.properties, driver)
    .filter((name) => !isShared(storage.config(name)))
    .flatMap((name) => [name, mapName(targets, name)]);
}

/**
 * Returns the storage that will hold a local volume. `keepsStorage` ignores the requested mapping. Throws if
 * the storage is not available on the target node or does not accept this guest type.
 */
export function requireTargetStorage(
  { services, guest, request: { target, storages } }: ProposedMigration,
  volid: string,
  keepsStorage: boolean,
): string {
  const from = parseVolumeId(volid).storage;
  const storage = keepsStorage ? from : mapName(storages, from);
  services.storage.assertContentAllowed(storage, guest.driver.volumes.content);
  if (isOnNode(services, storage, target)) return storage;
  throw new RyokanError(
    'state',
    msg`[migration.noStorage] storage '${storage}' is not available on node '${target}'. Choose a target storage for '${volid}'`,
  );
}
