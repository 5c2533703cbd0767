/** Determines which storages and volumes a node has. */
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import type { GuestDisk } from '../guests/core/driver.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import { volumeExists } from '../guests/core/owned-volumes.ts';
import { isForNode, isOn, isShared } from '../storage/core/config/storage-config.ts';

type StorageServices = Pick<GuestServices, 'storage'>;

export const onLocalStorage = <V extends GuestDisk>(
  { storage }: StorageServices,
  volumes: readonly V[],
): V[] => volumes.filter(({ volid }) => !isShared(storage.config(parseVolumeId(volid).storage)));

/** Returns the volumes on the local storages that `node` has. A migration from that node copies them. */
export function onLocalStorageOf<V extends GuestDisk>(
  services: StorageServices,
  volumes: readonly V[],
  node: string,
): V[] {
  const names = services.storage
    .configs()
    .filter((config) => !isShared(config) && isOnNode(services, config.storage, node))
    .map(({ storage }) => storage);
  return volumes.filter(({ volid }) => names.includes(parseVolumeId(volid).storage));
}

export const isOnThisNode = async (
  services: Pick<GuestServices, 'storage' | 'settings'>,
  volid: string,
): Promise<boolean> =>
  isForNode(services.storage.config(parseVolumeId(volid).storage), services.settings.node) &&
  (await volumeExists(services, volid));

export function isOnNode({ storage }: StorageServices, name: string, node: string): boolean {
  const config = storage.config(name);
  return isForNode(config, node) && !isOn(config.properties.disable);
}
