import { expect, test } from 'vitest';
import { fullFileSystems } from './file-systems.ts';

const entry = (mountpoint: unknown, type: unknown, used: unknown, total: unknown = 100) => ({
  mountpoint,
  type,
  'used-bytes': used,
  'total-bytes': total,
});

test('lists the writable file systems that are nearly full, the fullest first', () => {
  const response = [
    ...[entry('/', 'ext4', 89), entry('/var', 'xfs', 90), entry('C:\\', 'NTFS', 100)],
    ...[entry('/snap/core', 'squashfs', 100), entry('/media/cd', 'iso9660', 100), entry('D:\\', 'CDFS', 100)],
    entry('System Reserved', 'NTFS', 95),
  ];
  expect(fullFileSystems(response)).toEqual([
    { path: 'C:\\', percent: 100 },
    { path: '/var', percent: 90 },
  ]);
});

test('ignores malformed entries, and cleans the paths of the others', () => {
  const response = [
    ...[null, 7, 'text', entry({}, 'ext4', 100), entry('/', {}, 100), entry('/', 'ext4', '100')],
    ...[
      entry('/', 'ext4', 0, 0),
      entry('/', 'ext4', -5, -5),
      entry(`/\x1b[2J\n${'x'.repeat(999)}`, 'ext4', 1e300),
    ],
  ];
  expect(fullFileSystems(response)).toEqual([{ path: `/ [2J ${'x'.repeat(74)}`, percent: 100 }]);
});

test('does not take a response that is not a list for a healthy one', () => {
  expect(() => fullFileSystems({})).toThrow('not a list');
});
