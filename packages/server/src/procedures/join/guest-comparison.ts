/** Compares a guest of a joining node with the cluster's guest of the same VMID. */

import { catalog } from '../../config-store/catalog/catalog.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import { type ConfigProperties, salvageConfigFile } from '../../guests/core/config/config-file.ts';
import { guestOwner, guestPath, usedVmids } from '../../guests/core/guest-store.ts';
import { identityOf, isSameGuest } from '../../guests/core/identity.ts';
import { guestDrivers } from '../../guests/drivers.ts';
import { isShared, parseStorageConfig } from '../../storage/core/config/storage-config.ts';

type Documents = Pick<ConfigStore, 'get' | 'list'>;

const identityKey = /^(?:meta|smbios1|net0|hostname|name)$/;
const volumeKey = /^(?:rootfs|(?:ide|sata|scsi|virtio|efidisk|tpmstate|mp|unused)\d+)$/;

function configOf(
  store: Documents,
  vmid: number,
): { path: string; properties: ConfigProperties } | undefined {
  const owner = guestOwner(store as ConfigStore, vmid);
  const doc = owner && store.get(guestPath(owner.type, owner.node, vmid));
  return doc && { path: doc.path, properties: salvageConfigFile(doc.text).file.properties };
}

/** Returns the guest configs, reduced to the keys that the comparison needs. These keys contain no secrets. */
export const comparableConfigs = (store: ConfigStore): { path: string; text: string }[] =>
  [...usedVmids(store)]
    .flatMap((vmid) => configOf(store, vmid) ?? [])
    .map(({ path, properties }) => ({
      path,
      text: Object.entries(properties)
        .filter(([key]) => identityKey.test(key) || volumeKey.test(key))
        .map(([key, value]) => `${key}: ${value}\n`)
        .join(''),
    }));

/** Returns true if both have a config for the VMID, and the configs belong to different guests. */
export function isOtherGuest(own: Documents, cluster: Documents, vmid: number): boolean {
  const [mine, theirs] = [configOf(own, vmid), configOf(cluster, vmid)];
  if (!mine || !theirs) return false;
  return (
    mine.path !== theirs.path || !isSameGuest(identityOf(mine.properties), identityOf(theirs.properties))
  );
}

/**
 * Returns the volumes on the cluster's shared storages that both configs of the VMID refer to, except for ISO images.
 * Shared host disks count too if both configs are of the same guest.
 */
export function commonSharedVolumes(own: Documents, cluster: Documents, vmid: number): string[] {
  const volumesOf = (store: Documents) =>
    Object.entries(configOf(store, vmid)?.properties ?? {})
      .filter(([key, value]) => volumeKey.test(key) && !value.includes('media=cdrom'))
      .map(([, value]) => value.split(',')[0] ?? '');
  const shared = parseStorageConfig(cluster.get(catalog.storages.path())?.text ?? '').storages.filter(
    isShared,
  );
  const theirs = volumesOf(cluster);
  const hostDisks = sharedHostDisks(own, cluster, vmid);
  const isSharedDisk = (volid: string) =>
    hostDisks.includes(volid) || shared.some(({ storage }) => volid.startsWith(`${storage}:`));
  return volumesOf(own).filter((volid) => theirs.includes(volid) && isSharedDisk(volid));
}

/** Unlike a volume, a host path does not belong to a VMID, so unrelated guests may have the same one. */
function sharedHostDisks(own: Documents, cluster: Documents, vmid: number): string[] {
  const [mine, theirs] = [configOf(own, vmid), configOf(cluster, vmid)];
  if (!mine || !theirs || !isSameGuest(identityOf(mine.properties), identityOf(theirs.properties))) return [];
  return Object.entries(theirs.properties)
    .filter(([key, text]) => isSharedHostDisk(key, text))
    .map(([, text]) => text.split(',')[0] ?? '');
}

/** A container's bind mounts other than its root do not count, because several containers can use one directory. */
function isSharedHostDisk(key: string, text: string): boolean {
  if (!/^(?:rootfs|mp\d+)$/.test(key)) return guestDrivers.qemu.config.hostPathKind(key, text) === 'shared';
  const { config } = guestDrivers.lxc;
  if (config.invalidKeys({ [key]: text }, false).length > 0) return false;
  const isDisk = key === 'rootfs' || /(?:^|,)(?:volume=)?\/dev\//.test(text);
  return isDisk && config.hostPathKind(key, text) === 'shared';
}
