/** Health checks for storages that are unavailable or filling up. Guests on a full thin pool lose writes. */

import { readableSize } from '@ryokan/api/display/readable-size.ts';
import { daysUntilFull } from '@ryokan/api/forecast.ts';
import { msg } from '@ryokan/api/text.ts';
import { type Finding, finding, type HealthCheck } from '../host/health-check.ts';
import { isForNode, isOn, isShared } from './core/config/storage-config.ts';
import type { StorageConfig } from './core/driver.ts';
import type { StorageManager, StorageSummary } from './core/manager.ts';

/** Returns a storage's measurements (`time`, `total`, `used`, `metadata`) in a time frame, oldest first. */
export type UsageHistory = (
  storage: string,
  timeframe: 'hour' | 'month',
) => readonly Readonly<Record<string, number>>[];

export interface StorageMeasurements {
  storageStatus(storage: string): Omit<StorageSummary, 'config' | 'shared' | 'enabled'> | undefined;
  measureStorages(): Promise<void>;
}

/** Used fraction of a storage at which a warning is shown. */
const nearlyFull = 0.8;
/** A storage that will be full within this many days gets a warning at any level. */
const soonDays = 14;
/** These types report all of their space as used, because their LUNs are allocated on the server. */
const lunTypes: readonly string[] = ['iscsi', 'iscsidirect', 'nvmeof'];

/** Skips the storages that `node` no longer measures, because their last measurement would never change. */
export function storageUsageCheck(
  storage: Pick<StorageManager, 'configs'>,
  node: string,
  history: UsageHistory,
  live?: StorageMeasurements,
): HealthCheck {
  /** The findings of each storage's last measurement. A storage that stops responding has resolved nothing. */
  const measured = new Map<string, Finding[]>();
  const findingsOf = (config: StorageConfig): Finding[] => {
    const { storage: name } = config;
    const status = live?.storageStatus(name);
    if (status?.active)
      measured.set(name, [
        ...(isReadOnlyLibrary(status) ? [] : usageWarnings(config, status, history)),
        ...readOnlyWarnings(config, status),
        ...inodeWarnings(config, status),
      ]);
    // The history has only averages, but survives a restart.
    return measured.get(name) ?? usageWarnings(config, history(name, 'hour').at(-1) ?? {}, history);
  };
  return {
    id: 'storage-usage',
    refresh: async () => live?.measureStorages(),
    run() {
      const configs = storage
        .configs()
        .filter((config) => isForNode(config, node) && !isOn(config.properties.disable));
      for (const name of measured.keys())
        if (!configs.some((config) => config.storage === name)) measured.delete(name);
      return configs.flatMap(findingsOf);
    },
  };
}

/** Read-only formats such as SquashFS are always full. */
const isReadOnlyLibrary = ({ readOnly, content }: Pick<StorageSummary, 'readOnly' | 'content'>): boolean =>
  readOnly === true && !content.some((type) => ['images', 'rootdir', 'backup'].includes(type));

/** A library of ISO images is often read-only on purpose, and so is a share with the mount option `ro`. */
function readOnlyWarnings(
  config: StorageConfig,
  { readOnly, content }: Pick<StorageSummary, 'readOnly' | 'content'>,
): Finding[] {
  const { storage: name, properties } = config;
  const hasDisks = content.includes('images') || content.includes('rootdir');
  if (!readOnly || !(hasDisks || content.includes('backup')) || properties.options?.split(',').includes('ro'))
    return [];
  const text = msg`[health.storageReadOnly] Storage '${name}' is read-only, so nothing can be written to it.`;
  const remedy = lunTypes.includes(config.type)
    ? msg`[health.lunsReadOnlyRemedy] Check the free space and the write protection of the LUNs on the server.`
    : msg`[health.storageReadOnlyRemedy] Look for disk errors with 'journalctl -k'. Repair the file system, then mount it read-write.`;
  return [
    finding(`storage-${name}-read-only`, hasDisks ? 'danger' : 'warning', text, {
      subject: `storage/${name}`,
      remedy,
      isCommon: isShared(config),
    }),
  ];
}

function inodeWarnings(
  config: StorageConfig,
  { inodes = 0, readOnly }: Pick<StorageSummary, 'inodes' | 'readOnly'>,
): Finding[] {
  // Read-only formats such as SquashFS never have free inodes.
  if (inodes < 0.9 || readOnly) return [];
  const { storage: name } = config;
  const text = msg`[health.storageInodes] Storage '${name}' has used ${Math.floor(inodes * 100)} % of its inodes. Without inodes, no file can be created even if there is free space.`;
  const remedy = msg`[health.storageInodesRemedy] Delete files that are no longer needed, or enlarge the file system. 'df -i' shows the usage.`;
  const details = { subject: `storage/${name}` as const, remedy, isShared: isShared(config) };
  return [finding(`storage-${name}-inodes`, inodes >= 0.99 ? 'danger' : 'warning', text, details)];
}

function usageWarnings(
  config: StorageConfig,
  usage: Partial<Pick<StorageSummary, 'total' | 'used' | 'available' | 'metadata'>>,
  history: UsageHistory,
): Finding[] {
  if (lunTypes.includes(config.type)) return [];
  const { storage: name, properties } = config;
  const { total = 0, used = 0, available = total - used, metadata = 0 } = usage;
  const ofMetadata = metadata < nearlyFull ? [] : [metadataWarning(name, metadata, properties)];
  if (total === 0) return ofMetadata;
  // As in df. Writes fail long before `used` reaches `total` if blocks are reserved, or btrfs lacks metadata space.
  const usable = used + available;
  const share = usable > 0 ? used / usable : 1;
  const percent = Math.floor(share * 100);
  const days = daysUntilFull(
    history(name, 'month').map((point) => ({ time: point.time ?? 0, used: point.used ?? 0 })),
    available,
  );
  if (share < nearlyFull && (days === undefined || days > soonDays)) return ofMetadata;
  const text =
    days === undefined
      ? msg`[node.storageNearlyFull] Storage '${name}' is ${percent} % full. Delete volumes that are no longer needed, or enlarge it.`
      : msg`[node.storageFullIn] Storage '${name}' is ${percent} % full and will be full in about ${Math.round(days)} days. Delete volumes that are no longer needed, or enlarge it.`;
  const found = finding(`storage-${name}`, share >= 0.95 ? 'danger' : 'warning', text, {
    subject: `storage/${name}`,
    evidence: msg`[health.storageUsed] ${readableSize(used)} of ${readableSize(usable)} are used.`,
    remedy: msg`[health.storageRemedy] To see what takes the space, run 'pvesm list ${name}'.`,
    isShared: isShared(config),
  });
  return [found, ...ofMetadata];
}

function metadataWarning(
  name: string,
  share: number,
  { vgname = '', thinpool = '' }: Readonly<Record<string, string>>,
): Finding {
  const text = msg`[node.metadataNearlyFull] The thin pool of storage '${name}' has used ${Math.floor(share * 100)} % of its metadata space. When it is full, guests cannot write. Enlarge it: lvextend --poolmetadatasize +1G ${vgname}/${thinpool}`;
  return finding(`storage-${name}-metadata`, share >= 0.95 ? 'danger' : 'warning', text, {
    subject: `storage/${name}`,
    remedy: `lvextend --poolmetadatasize +1G ${vgname}/${thinpool}`,
  });
}

/** `statusOf` returns the status of a storage on this node, as in the resource table. */
export const storageAvailabilityCheck = (
  storage: Pick<StorageManager, 'configs'>,
  node: string,
  statusOf: (storage: string) => string | undefined,
  measureStorages: () => Promise<void>,
): HealthCheck => ({
  id: 'storage-availability',
  intervalMs: 60_000,
  refresh: measureStorages,
  run: () =>
    storage.configs().flatMap((config) => {
      const { storage: name } = config;
      if (!isForNode(config, node) || statusOf(name) !== 'unknown') return [];
      const text = msg`[health.storageUnavailable] Storage '${name}' is not available.`;
      const remedy = msg`[health.storageUnavailableRemedy] 'pvesm list ${name}' on the node shows the error. Repair the storage, or disable it.`;
      return finding(`storage-${name}-unavailable`, 'warning', text, {
        subject: `storage/${name}`,
        remedy,
        isCommon: isShared(config),
      });
    }),
});
