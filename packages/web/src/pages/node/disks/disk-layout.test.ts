import { expect, it } from 'vitest';
import { levelsFor, toleratedDiskFailures, usableSize, usableSpace } from './disk-layout.ts';

it('offers only the RAID levels that the number of disks allows', () => {
  expect([1, 2, 3, 4, 5].map((disks) => levelsFor(disks).join())).toEqual([
    'single',
    'mirror',
    'mirror,raidz',
    'raid10,mirror,raidz,raidz2',
    'mirror,raidz,raidz2,raidz3',
  ]);
});

it('computes the usable size for each RAID level', () => {
  const sizes = [4, 4, 8, 8];
  const levels = ['mirror', 'raid10', 'raidz', 'raidz2'] as const;
  expect(levels.map((level) => usableSize(level, sizes))).toEqual([4, 12, 12, 8]);
});

it('subtracts the overhead of each storage kind', () => {
  const sizes = [1000];
  expect(
    (['lvm', 'lvmthin', 'zfs', 'directory'] as const).map((kind) => usableSpace(kind, 'single', sizes)),
  ).toEqual([1000, 980, 968.75, 930]);
  const terabytes = [8e12, 8e12, 8e12];
  expect(usableSpace('zfs', 'raidz', terabytes)).toBe(16e12 - 128 * 1024 ** 3);
});

it('returns the number of disk failures that each RAID level tolerates', () => {
  expect((['mirror', 'raid10', 'raidz2'] as const).map((level) => toleratedDiskFailures(level, 4))).toEqual([
    3, 1, 2,
  ]);
});
