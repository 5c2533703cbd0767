/** Relates the LUNs of this node to the storages and the multipath settings. Reads no LUN. */
import { basename, join } from 'node:path';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import type { ConfigStore } from '../../../config-store/store.ts';
import type { NodeSettings } from '../../../host/node-settings.ts';
import type { DataPaths } from '../../../host/paths.ts';
import { readStorageConfig } from '../../core/config/relative-paths.ts';
import { isForNode, isOn } from '../../core/config/storage-config.ts';
import type { StorageConfig } from '../../core/driver.ts';
import { entriesOfNode } from './multipath-config.ts';
import {
  devicesOf,
  displayNameOf,
  groupOfMapping,
  isOfTarget,
  kernelNameOf,
  type SanDevice,
  stackOn,
} from './topology.ts';

export interface SanContext {
  readonly store: ConfigStore;
  readonly paths: DataPaths;
  readonly settings: Pick<NodeSettings, 'node'>;
}

export const allStorages = ({ store, paths }: SanContext): readonly StorageConfig[] =>
  readStorageConfig(store, paths).storages;

export const enabledStorages = (context: SanContext): StorageConfig[] =>
  allStorages(context).filter(
    (config) => isForNode(config, context.settings.node) && !isOn(config.properties.disable),
  );

/** Returns the iSCSI target or NVMe subsystem to which a storage connects the node. */
export const targetOf = ({ type, properties }: StorageConfig): string | undefined =>
  type === 'iscsi' ? properties.target : properties.subsysnqn;

export const providerOf = (storages: readonly StorageConfig[], lun: SanDevice): StorageConfig | undefined =>
  storages.find((config) => isOfTarget(lun, targetOf(config)));

/** Returns the name in /dev/disk/by-id that the volume ID of a LUN contains. */
const linkIn = (volid: string): string => volid.replace(/^[^:]*:(?:\d+\.\d+\.\d+\.)?/, '');
export const wwidIn = (volid: string): string => linkIn(volid).replace(/^(?:scsi|dm-uuid-mpath|nvme)-/, '');

export const isVolumeOf = (lun: SanDevice, volid: string, root = '/'): boolean =>
  wwidIn(volid) === lun.wwid ||
  devicesOf(lun).includes(kernelNameOf(join(root, 'dev/disk/by-id', linkIn(volid))));

export const stackOnLun = (lun: SanDevice, root = '/'): string[] => [
  ...new Set(devicesOf(lun).flatMap((device) => stackOn(device, root))),
];

/** Returns the LVM storage that names the LUN as its base, or has an active volume on it. */
export function consumerOf(storages: readonly StorageConfig[], lun: SanDevice, root = '/') {
  const groups = stackOnLun(lun, root)
    .filter((device) => device !== lun.device)
    .map((device) => groupOfMapping(displayNameOf(device, root)));
  return storages.find(
    ({ properties: { base, vgname } }) =>
      vgname !== undefined &&
      (groups.includes(vgname) || (base !== undefined && isVolumeOf(lun, base, root))),
  );
}

/** Returns the WWIDs for which this node must have a multipath device. */
export function wantedWwids(context: SanContext, luns: readonly SanDevice[]): string[] {
  const managed = enabledStorages(context).filter(({ properties }) => isOn(properties['managed-multipath']));
  const all = [
    ...entriesOfNode(context.store, context.settings.node),
    ...luns.filter((lun) => providerOf(managed, lun)),
  ];
  return [...new Set(all.map(({ wwid }) => wwid))];
}

/** Returns the LUNs that hold a volume. A logical volume has none while it is inactive. */
export function lunsOfVolume(context: SanContext, volid: string, luns: readonly SanDevice[]): SanDevice[] {
  if (luns.length === 0) return [];
  if (volid.startsWith('/')) return luns.filter((lun) => stackOnLun(lun).includes(kernelNameOf(volid)));
  const { storage, name } = parseVolumeId(volid);
  const config = allStorages(context).find((other) => other.storage === storage);
  if (config && targetOf(config)) return luns.filter((lun) => isVolumeOf(lun, volid));
  if (config?.properties.vgname === undefined) return [];
  const device = kernelNameOf(join('/dev', config.properties.vgname, basename(name)));
  return luns.filter((lun) => stackOnLun(lun).includes(device));
}
