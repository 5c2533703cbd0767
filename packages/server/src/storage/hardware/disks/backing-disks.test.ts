import { mkdirSync, mkdtempSync, realpathSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { backingDisks, type DiskTopology, isRemovableDisk } from './backing-disks.ts';

const root = realpathSync(mkdtempSync(join(tmpdir(), 'ryokan-disks-')));
afterAll(() => rmSync(root, { recursive: true }));
const at = (path: string) => join(root, path);

function create(path: string, target?: string): void {
  mkdirSync(dirname(at(path)), { recursive: true });
  if (target === undefined) writeFileSync(at(path), '');
  else symlinkSync(at(target), at(path));
}

/** Lower devices by sysfs path. The root file system and a thin pool share sda, and the group also has sdb. */
const devices: Readonly<Record<string, readonly string[]>> = {
  ...{ sda: [], 'sda/sda3': [], sdb: [], sdc: [], 'sdc/sdc1': [], sdd: [], sde: [] },
  ...{ 'dm-0': ['sda3'], 'dm-1': ['sda3'], 'dm-2': ['dm-1'], md0: ['sdd', 'sde'] },
};
for (const [path, lower] of Object.entries(devices)) {
  create(`dev/${basename(path)}`);
  create(`sys/devices/${path}/${path.includes('/') ? 'partition' : 'size'}`);
  create(`sys/class/block/${basename(path)}`, `sys/devices/${path}`);
  for (const name of lower) create(`sys/devices/${path}/slaves/${name}`);
}
create('dev/mapper/pve-root', 'dev/dm-0');
create('dev/mapper/pve-data_tdata', 'dev/dm-1');
create('dev/pve/active', 'dev/dm-2');
for (const path of ['dump', 'btrfs/subvolume/image', 'btrfs-other', 'tank/file', 'nas/file']) create(path);

const topology: DiskTopology = {
  sys: at('sys'),
  dev: at('dev'),
  mounts: async () => [
    { point: at('btrfs'), source: at('dev/md0'), type: 'btrfs' },
    { point: '/', source: at('dev/mapper/pve-root'), type: 'ext4' },
    { point: at('tank'), source: 'tank/backups', type: 'zfs' },
    { point: at('nas'), source: 'nas:/export', type: 'nfs4' },
  ],
  poolDevices: async (pool) => (pool === 'tank' ? [at('dev/sdc1')] : []),
  groupDevices: async () => [at('dev/sda3'), at('dev/sdb')],
};

test.each([
  ['dump', {}, ['sda']],
  ['dev/pve/active', { vgname: 'pve' }, ['sda']],
  ['dev/pve/inactive', { vgname: 'pve', thinpool: 'data' }, ['sda']],
  ['dev/pve/inactive', { vgname: 'pve' }, ['sda', 'sdb']],
  ['btrfs/subvolume/image', {}, ['sdd', 'sde']],
  ['btrfs-other', {}, ['sda']],
  ['tank/file', {}, ['sdc']],
  ['dev/zvol/tank/data/vm-100-disk-0', {}, ['sdc']],
  ['nas/file', {}, []],
])('finds that %s with the storage options %j is on %j', async (path, options, disks) => {
  expect(await backingDisks(at(path), options, topology)).toEqual(disks);
});

test.each([
  ['pci0000:00/0000:00:14.0/usb2/2-1/host6/block/sdx', '0', true],
  ['pci0000:00/0000:00:17.0/ata1/host0/block/sdy', '1', true],
  ['pci0000:00/0000:00:17.0/ata2/host1/block/sdz', '0', false],
])('the disk %s with the flag removable=%s is removable: %s', async (path, flag, expected) => {
  create(`sys/devices/${path}/size`);
  writeFileSync(at(`sys/devices/${path}/removable`), `${flag}\n`);
  create(`sys/class/block/${basename(path)}`, `sys/devices/${path}`);
  expect(await isRemovableDisk(basename(path), topology)).toBe(expected);
});
