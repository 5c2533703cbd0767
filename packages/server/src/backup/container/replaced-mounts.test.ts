/**
 * Tests which volumes count as restored when the options of a restore override mount points.
 *
 * @module-tag safety
 */
import { ParameterError } from '@ryokan/api/errors.ts';
import { expect, test } from 'vitest';
import { restoredMounts, retainedMounts } from './replaced-mounts.ts';

const backup = { rootfs: 'local:subvol-100-disk-0', mp0: 'local:subvol-100-disk-1,mp=/srv/data,backup=1' };

test.each<[Record<string, string>, string[]]>([
  [{}, ['rootfs', 'mp0']],
  [{ rootfs: 'local:8', mp0: 'local:8,mp=/srv/data/' }, ['rootfs', 'mp0']],
  [{ mp1: '/tank/srv,mp=/srv' }, ['rootfs', 'mp0']],
  [{ mp0: 'local:8,mp=/other' }, ['rootfs']],
  [{ mp0: '/tank/srv,mp=/srv/dat' }, ['rootfs']],
])('with the options %j, counts %j as restored', (changes, keys) => {
  expect(Object.keys(restoredMounts(backup, changes))).toEqual(keys);
});

test.each<Record<string, string>>([
  { mp0: '/tank/srv,mp=/srv/data' },
  { mp0: '/tank/srv,mp=/srv' },
  { mp1: '/dev/sdb,mp=/srv/data/' },
])('refuses %j, which would hide restored files', (changes) => {
  expect(() => restoredMounts(backup, changes)).toThrow(ParameterError);
});

test.each([
  ['the same mount point', { mp0: 'local:subvol-100-disk-7,mp=/srv' }, 'local:subvol-100-disk-7,mp=/srv'],
  ['another key', { mp3: 'local:subvol-100-disk-7,mp=/srv' }, 'local:subvol-100-disk-7,mp=/srv'],
  ['another path', { mp0: 'local:subvol-100-disk-1,mp=/new' }, 'local:subvol-100-disk-1,mp=/srv'],
  ['an unrelated volume', { mp0: 'local:subvol-100-disk-7,mp=/new' }, undefined],
])('finds the present volume for a mount point without data: %s', (_name, current, expected) => {
  expect(retainedMounts(current, { mp0: 'local:subvol-100-disk-1,mp=/srv' }, {}).mp0).toBe(expected);
});
