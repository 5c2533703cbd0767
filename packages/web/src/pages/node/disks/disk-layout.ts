/** Computes the possible storage layouts for empty disks and their usable capacity. */
import type { ResultOf } from '@ryokan/api/method.ts';
import type { disksList } from '@ryokan/api/methods/storage/disks.ts';

export type Disk = ResultOf<typeof disksList>[number];
export type RaidLevel = 'single' | 'mirror' | 'raid10' | 'raidz' | 'raidz2' | 'raidz3';

/** Returns the RAID levels that are possible with this many disks, with the most common choice first. */
export function levelsFor(disks: number): RaidLevel[] {
  if (disks < 2) return ['single'];
  const levels: RaidLevel[] = disks >= 4 && disks % 2 === 0 ? ['raid10', 'mirror'] : ['mirror'];
  if (disks >= 3) levels.push('raidz');
  if (disks >= 4) levels.push('raidz2');
  if (disks >= 5) levels.push('raidz3');
  return levels;
}

/** Returns the number of disk failures that the level is guaranteed to survive without data loss. */
export function toleratedDiskFailures(level: RaidLevel, disks: number): number {
  return { single: 0, mirror: disks - 1, raid10: 1, raidz: 1, raidz2: 2, raidz3: 3 }[level];
}

export const storageKinds = ['lvmthin', 'zfs', 'directory', 'lvm'] as const;
export type StorageKind = (typeof storageKinds)[number];

const gib = 1024 ** 3;

/** Estimates the bytes available to guests, after subtracting the default overhead of the storage kind. */
export function usableSpace(kind: StorageKind, level: RaidLevel, sizes: readonly number[]): number {
  const size = usableSize(kind === 'zfs' ? level : 'single', sizes);
  switch (kind) {
    case 'lvmthin':
      // Subtract the metadata volume and an equally large spare for metadata repair.
      return size - 2 * Math.min(size / 100, 16 * gib);
    case 'directory':
      // Subtract the inode tables and the 5% reserved for root.
      return size * 0.93;
    case 'zfs':
      return size - Math.min(size / 32, 128 * gib);
    default:
      return size;
  }
}

/**
 * Returns the usable size of a RAID layout in bytes. Each disk in a group contributes only as much as the
 * group's smallest disk.
 */
export function usableSize(level: RaidLevel, sizes: readonly number[]): number {
  const smallest = Math.min(...sizes);
  if (level === 'single' || level === 'mirror') return smallest;
  if (level === 'raid10') {
    const pairs = sizes.filter((_, index) => index % 2 === 0);
    return pairs.reduce((sum, size, index) => sum + Math.min(size, sizes[index * 2 + 1] ?? size), 0);
  }
  const parity = { raidz: 1, raidz2: 2, raidz3: 3 }[level];
  return (sizes.length - parity) * smallest;
}
