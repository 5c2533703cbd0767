/** Decides when the trash must give up its space. This module does no I/O. */
import type { StorageConfig, StorageDriver, StorageStatus } from '../core/driver.ts';

/** The share of a storage that stays free for the writes between two checks. */
const headroom = 0.1;
const maxHeadroomBytes = 8 * 1024 ** 3;

export interface SpaceRules {
  /** Set for a pool whose guests lose writes when it is full. */
  readonly fillLimit: number | undefined;
  /** False if guests cannot use more space than their volumes already have. */
  readonly isThin: boolean;
}

export const spaceRulesOf = (driver: StorageDriver, { type, properties }: StorageConfig): SpaceRules => ({
  fillLimit: driver.isNearlyFull ? Number(properties['fill-limit'] ?? 90) / 100 : undefined,
  // The subvolumes and snapshots of ZFS grow even if its block devices are reserved in full.
  isThin: driver.capabilities.thin || type === 'zfspool',
});

/** Returns true if the storage would have too little space for a trash once `bytes` more have been written. */
export function isShort(status: StorageStatus, { fillLimit, isThin }: SpaceRules, bytes = 0): boolean {
  const { total, used, available, metadata = 0, inodes = 0 } = status;
  // A storage that reports no size is unknown, not full.
  if (total === 0) return false;
  const limit = fillLimit === undefined ? Infinity : fillLimit * (1 - headroom);
  if (used + bytes > total * limit || metadata > limit || inodes > 1 - headroom / 2) return true;
  return available - bytes < (isThin ? Math.min(total * headroom, maxHeadroomBytes) : 0);
}

/** Returns the status that the storage would have with `bytes` deleted. */
export function withFreed<Status extends StorageStatus>(status: Status, bytes: number): Status {
  const freed = Math.min(bytes, status.used);
  return freed === 0 ? status : { ...status, used: status.used - freed, available: status.available + freed };
}
