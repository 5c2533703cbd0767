import { mkdir, mkdtemp, rm, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { type BlockDevice, disksOf, isBusy } from './disk.ts';
import { osdsIn, stableDiskPath } from './read.ts';
import { smartState } from './smart.ts';

const gib = 1024 ** 3;
const disk = (path: string, more: Partial<BlockDevice> = {}): BlockDevice => ({
  path,
  type: 'disk',
  size: 100 * gib,
  rota: false,
  mountpoints: [null],
  ...more,
});
const part = (path: string, more: Partial<BlockDevice> = {}) => disk(path, { type: 'part', ...more });

const owners = {
  volumeGroups: new Map([['/dev/sdb', 'data']]),
  osds: osdsIn([
    { pv_name: '/dev/sdb', lv_tags: 'ceph.cluster_name=ceph,ceph.osd_id=3,ceph.type=block' },
    { pv_name: '/dev/sdb', lv_tags: '' },
  ]),
  pools: new Set(['tank']),
};

it('reports the usage of each disk and skips loop and RAM devices', () => {
  const devices = [
    disk('/dev/sda', {
      model: 'SSD 870 ',
      serial: 'S1',
      pttype: 'gpt',
      children: [
        part('/dev/sda1', { parttype: 'c12a7328-f81f-11d2-ba4b-00a0c93ec93b', fstype: 'vfat' }),
        part('/dev/sda2', { fstype: 'ext4', mountpoints: ['/run/netns', '/'] }),
      ],
    }),
    disk('/dev/sdb', { fstype: 'LVM2_member', rota: true }),
    disk('/dev/nvme0n1', { children: [part('/dev/nvme0n1p1', { fstype: 'zfs_member', label: 'tank' })] }),
    disk('/dev/sdc', { fstype: 'ext4' }),
    disk('/dev/sdd', { fstype: 'zfs_member', label: 'from-elsewhere' }),
    disk('/dev/sde', { tran: 'usb' }),
    disk('/dev/loop0'),
    disk('/dev/zram0', { size: 0 }),
  ];
  const rows = disksOf(devices, owners).map((entry) => [
    entry.path,
    entry.kind,
    entry.used,
    entry.usage.join(),
  ]);
  expect(rows).toEqual([
    ['/dev/sda', 'ssd', 'partitions', '/'],
    ['/dev/sda1', 'partition', 'EFI', ''],
    ['/dev/sda2', 'partition', 'mounted', '/'],
    ['/dev/sdb', 'hdd', 'LVM', 'Ceph osd.3,volume group data'],
    ['/dev/nvme0n1', 'nvme', 'ZFS', 'ZFS pool tank'],
    ['/dev/nvme0n1p1', 'partition', 'ZFS', 'ZFS pool tank'],
    ['/dev/sdc', 'ssd', 'ext4', ''],
    ['/dev/sdd', 'ssd', 'ZFS', ''],
    ['/dev/sde', 'usb', undefined, ''],
  ]);
  expect(disksOf(devices, owners).map(({ osds }) => osds.join())).toEqual([
    '',
    '',
    '',
    '3',
    '',
    '',
    '',
    '',
    '',
  ]);
  expect(disksOf(devices, owners)[0]).toMatchObject({ model: 'SSD 870', serial: 'S1', gpt: true });
});

it('treats a disk as busy while another device is stacked on it', () => {
  const open = disk('/dev/sda', {
    fstype: 'crypto_LUKS',
    children: [disk('/dev/mapper/secret', { type: 'crypt' })],
  });
  const closed = disk('/dev/sda', { fstype: 'crypto_LUKS' });
  expect([open, closed].map((device) => disksOf([device], owners).map(isBusy))).toEqual([[true], [false]]);
});

it("prefers a stable by-id path with the disk's model and serial number", async () => {
  const folder = await mkdtemp(join(tmpdir(), 'ryokan-disks-'));
  const [disk, links] = [join(folder, 'sda'), join(folder, 'by-id')];
  await mkdir(links);
  await writeFile(disk, '');
  expect(await stableDiskPath(disk, links)).toBe(disk);
  for (const name of ['ata-SSD_870_S1', 'nvme-eui.0025385', 'wwn-0x5002538'])
    await symlink('../sda', join(links, name));
  expect(await stableDiskPath(disk, links)).toBe(join(links, 'ata-SSD_870_S1'));
  expect(await stableDiskPath(join(folder, 'sdb'), links)).toBe(join(folder, 'sdb'));
  await rm(folder, { recursive: true });
});

it('parses SMART health and wearout', () => {
  const attribute = {
    id: 177,
    name: 'Wear_Leveling_Count',
    value: 93,
    worst: 93,
    thresh: 0,
    when_failed: '',
    flags: { string: 'PO--C-' },
    raw: { string: '61' },
  };
  expect(
    smartState({
      model_family: 'Samsung based SSDs',
      smart_status: { passed: true },
      ata_smart_attributes: { table: [attribute] },
    }),
  ).toMatchObject({ health: 'PASSED', wearout: 93 });
  const log = { percentage_used: 12, critical_warning: 0 };
  expect(smartState({ smart_status: { passed: false }, nvme_smart_health_information_log: log })).toEqual({
    health: 'FAILED',
    wearout: 88,
    text: 'percentage_used: 12\ncritical_warning: 0',
  });
  expect(smartState({})).toEqual({ health: 'UNKNOWN' });
});

it.each(['Perc_Rated_Life_Remain', 'Percent_Life_Remaining', 'Percent_Lifetime_Used', 'Lifetime_Remaining%'])(
  'reads the wearout of an SSD from the SMART attribute %s',
  (name) => {
    const attribute = { id: 202, name, value: 4, worst: 4, thresh: 0, when_failed: '' };
    const table = [{ ...attribute, flags: { string: '-O--CK' }, raw: { string: '0' } }];
    expect(smartState({ ata_smart_attributes: { table } }).wearout).toBe(4);
  },
);

it('counts a plain partition with the database of a stopped OSD as in use', () => {
  const partuuid = '0f3c8a52-7a1e-4c55-9d0e-2b6f1c9a7e41';
  const osds = osdsIn([{ pv_name: '/dev/sdb', lv_tags: `ceph.db_uuid=${partuuid},ceph.osd_id=7` }]);
  const children = [part('/dev/sdc1', { partuuid, fstype: 'ceph_bluestore' }), part('/dev/sdc2')];
  const disks = disksOf([disk('/dev/sdc', { children })], { ...owners, osds });
  expect(disks.map(({ usage }) => usage.join())).toEqual(['Ceph osd.7', 'Ceph osd.7', '']);
});
