import { expect, test } from 'vitest';
import { mountPointDefault } from './mount-point.ts';

// /proc is a mount point on every machine, and /proc/self/root is a symbolic link to one.
test.each([
  ['dir', { path: '/proc' }, false, 'yes'],
  ['btrfs', { path: '/proc/' }, false, 'yes'],
  ['dir', { path: '/proc/self/root/proc' }, false, 'yes'],
  ['dir', { path: '/proc', nodes: 'pve1' }, true, 'yes'],
  ['dir', { path: '/proc' }, true, undefined],
  ['dir', { path: '/proc', nodes: 'pve1,pve2' }, true, undefined],
  ['dir', { path: '/proc', is_mountpoint: 'no' }, false, undefined],
  ['dir', { path: '/proc/self' }, false, undefined],
  ['dir', { path: '/proc/missing' }, false, undefined],
  ['nfs', { path: '/proc' }, false, undefined],
])(
  'a new %s storage with %j, clustered: %s, gets is_mountpoint: %s',
  async (type, values, isClustered, expected) => {
    const added = await mountPointDefault(type, values, { node: 'pve1', isClustered });
    expect(added.is_mountpoint).toBe(expected);
  },
);
