/** Describes disks so that users can recognize them. */
import { readableSize } from '@ryokan/api/display/readable-size.ts';
import type { Translated } from '../problem.ts';
import type { Disk, DiskContent } from './inventory.ts';

type Language = keyof Translated;
type Described = Pick<Disk, 'name' | 'model' | 'serial' | 'sizeBytes'> & {
  readonly contents: readonly DiskContent[];
};

const contentNames = new Map<string, Translated>([
  ['LVM2_member', { en: 'LVM', ja: 'LVM' }],
  ['zfs_member', { en: 'ZFS', ja: 'ZFS' }],
  ['linux_raid_member', { en: 'md RAID', ja: 'md RAID' }],
  ['partition', { en: 'partition', ja: 'パーティション' }],
  ['data', { en: 'unknown data', ja: '不明なデータ' }],
  ['unreadable', { en: 'unreadable', ja: '読み取り不可' }],
]);

export function describeContents(contents: readonly DiskContent[], language: Language = 'en'): string {
  if (contents.length === 0) return { en: 'empty', ja: '空' }[language];
  const names = contents.map(
    ({ type, name }) => `${contentNames.get(type)?.[language] ?? type}${name ? ` "${name}"` : ''}`,
  );
  return [...new Set(names)].join(', ');
}

/** For example `sda (Samsung SSD 870, S5Y1NJ0R, 465.76 GiB; vfat, LVM "pve")`. */
export function describeDisk(disk: Described, language: Language = 'en'): string {
  const identity = [disk.model, disk.serial, readableSize(disk.sizeBytes)].filter(Boolean).join(', ');
  // Labels come from the disk, and control characters in them would reach the terminal.
  return `${disk.name} (${identity}; ${describeContents(disk.contents, language)})`.replace(/\p{Cc}/gu, '?');
}

export const describeDisks = (disks: readonly Described[]): Translated => ({
  en: disks.map((disk) => describeDisk(disk, 'en')).join(', ') || 'none',
  ja: disks.map((disk) => describeDisk(disk, 'ja')).join('、') || 'なし',
});
