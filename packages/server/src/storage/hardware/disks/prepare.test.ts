import { expect, it, onTestFinished, vi } from 'vitest';
import * as lvm from '../../tools/lvm.ts';
import { isOnDevice } from './disk.ts';
import { mountUnitName } from './mount-unit.ts';
import { readPoolStatus } from './pool-status.ts';
import { assertVolumeGroupNameUnused, poolLayout } from './prepare.ts';

const request = { name: 'tank', ashift: 12, compression: 'on' };
const disks = (count: number) => Array.from({ length: count }, (_, i) => `/dev/sd${'abcdefgh'[i]}`);

it.each([
  ['single', 1, '/dev/sda'],
  ['mirror', 2, 'mirror /dev/sda /dev/sdb'],
  ['raid10', 4, 'mirror /dev/sda /dev/sdb mirror /dev/sdc /dev/sdd'],
  ['raidz2', 4, 'raidz2 /dev/sda /dev/sdb /dev/sdc /dev/sdd'],
])('builds the vdev layout for %s with %d disks', (raidlevel, count, layout) => {
  expect(poolLayout({ ...request, raidlevel, devices: disks(count) }).join(' ')).toBe(layout);
});

it('includes the data disk and spare counts in a dRAID layout', () => {
  const devices = disks(6);
  const layout = poolLayout({ ...request, raidlevel: 'draid2', devices, draid: 'data=3,spares=1' });
  expect(layout[0]).toBe('draid2:3d:1s');
});

it.each([
  ['mirror', 1],
  ['raidz3', 4],
  ['raid10', 5],
  ['single', 2],
])('rejects %s with %d disks', (raidlevel, count) => {
  expect(() => poolLayout({ ...request, raidlevel, devices: disks(count) })).toThrow(/disk/);
});

it('rejects a disk that is listed twice', () => {
  const devices = ['/dev/sda', '/dev/sda'];
  expect(() => poolLayout({ ...request, raidlevel: 'mirror', devices })).toThrow(/different/);
});

it.each([
  ['/dev/sda', ['/dev/sda', '/dev/sda1', '/dev/sda12'], ['/dev/sdaa', '/dev/sdaa1', '/dev/sdap1']],
  ['/dev/sda1', ['/dev/sda1'], ['/dev/sda', '/dev/sda10']],
  ['/dev/nvme0n1', ['/dev/nvme0n1', '/dev/nvme0n1p2'], ['/dev/nvme0n10', '/dev/nvme0n10p1']],
  ['/dev/nvme0n1p1', ['/dev/nvme0n1p1'], ['/dev/nvme0n1p10']],
])('selects only the mounts of %s and its partitions', (device, own, others) => {
  expect([...own, ...others].filter((path) => isOnDevice(path, device))).toEqual(own);
});

it('derives an escaped systemd unit name from the mount point', () => {
  expect(mountUnitName('/mnt/pve/my-disk')).toBe('mnt-pve-my\\x2ddisk.mount');
});

it('parses zpool status output into a device tree', () => {
  const text = `  pool: tank
 state: DEGRADED
status: One or more devices could not be used because the label is missing or
	invalid.
action: Replace the device using 'zpool replace'.
  scan: scrub repaired 0B in 00:00:01 with 0 errors on Sun Dec 13 00:24:02 2026
config:

	NAME        STATE     READ WRITE CKSUM
	tank        DEGRADED     0     0     0
	  mirror-0  DEGRADED     0     0     0
	    sda     ONLINE       0     0     2
	    sdb     UNAVAIL      0     0     0  corrupted data
	logs
	  sdc       ONLINE       0     0     0

errors: No known data errors
`;
  const status = readPoolStatus(text);
  expect(status).toMatchObject({
    name: 'tank',
    state: 'DEGRADED',
    errors: 'No known data errors',
    status: 'One or more devices could not be used because the label is missing or invalid.',
  });
  expect(status.children.map(({ name }) => name)).toEqual(['tank', 'logs']);
  expect(status.children[0]?.children?.[0]?.children).toEqual([
    { name: 'sda', state: 'ONLINE', read: 0, write: 0, cksum: 2, msg: '', leaf: 1 },
    { name: 'sdb', state: 'UNAVAIL', read: 0, write: 0, cksum: 0, msg: 'corrupted data', leaf: 1 },
  ]);
});

it('rejects a volume group name that exists in /dev', async () => {
  onTestFinished(() => void vi.restoreAllMocks());
  vi.spyOn(lvm, 'lvmReport').mockResolvedValue([]);
  await assertVolumeGroupNameUnused('unused-name');
  await expect(assertVolumeGroupNameUnused('zero')).rejects.toThrow('/dev/zero');
});
