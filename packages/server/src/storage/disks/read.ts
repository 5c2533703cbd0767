/** Reads the list of disks on this node. */
import { readdir, realpath } from 'node:fs/promises';
import { join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { run } from '../../host/process/exec.ts';
import { lvmReport } from '../tools/lvm.ts';
import { zfsRows } from '../tools/zfs.ts';
import { type BlockDevice, type Disk, type DiskOwners, deviceColumns, disksOf, isBusy } from './disk.ts';

export async function readDisks(): Promise<Disk[]> {
  const args = ['--json', '--bytes', '--output', deviceColumns];
  const [{ stdout }, owners] = await Promise.all([run('lsblk', args, { timeout: 20_000 }), readOwners()]);
  const { blockdevices } = JSON.parse(stdout) as { blockdevices: readonly BlockDevice[] };
  return disksOf(blockdevices, owners);
}

/**
 * Reads the volume groups, OSDs and ZFS pools. If LVM or ZFS is not installed, the corresponding list is
 * empty.
 */
async function readOwners(): Promise<DiskOwners> {
  const [volumes, pools] = await Promise.all([
    // With `lv_tags`, the report has one row per logical volume on each physical volume.
    lvmReport('pvs', ['pv_name', 'vg_name', 'lv_tags']).catch(() => []),
    zfsRows('zpool', ['name']).catch(() => []),
  ]);
  const grouped = volumes.filter((row) => row.vg_name !== '');
  return {
    volumeGroups: new Map(grouped.map((row) => [row.pv_name, row.vg_name])),
    osds: osdsIn(grouped),
    pools: new Set(pools.map(({ name }) => name)),
  };
}

/**
 * Returns the OSD IDs on each physical volume, based on the LVM tags that Ceph sets, such as
 * `ceph.osd_id=3,ceph.type=block`.
 */
export function osdsIn(
  volumes: readonly Readonly<Record<'pv_name' | 'lv_tags', string>>[],
): Map<string, number[]> {
  const osds = new Map<string, number[]>();
  for (const { pv_name: disk, lv_tags: tags } of volumes) {
    const id = /(?:^|,)ceph\.osd_id=(\d+)/.exec(tags)?.[1];
    if (id !== undefined) osds.set(disk, [...new Set([...(osds.get(disk) ?? []), Number(id)])]);
  }
  return osds;
}

/** Matches udev links that contain the model and serial number, as opposed to just a numeric ID. */
const descriptiveLinkPattern = /^(?:ata|nvme|scsi|usb|virtio)-(?!eui\.|nvme\.)/;

/**
 * Returns a stable by-id path for a disk, or `path` if there is none. A name like `/dev/sda` may refer to a
 * different disk after a reboot.
 */
export async function stableDiskPath(path: string, folder = '/dev/disk/by-id'): Promise<string> {
  const links = (await readdir(folder).catch(() => []))
    .filter((name) => descriptiveLinkPattern.test(name))
    .sort();
  for (const name of links)
    if ((await realpath(join(folder, name)).catch(() => '')) === path) return join(folder, name);
  return path;
}

/**
 * Returns the disk or partition at `path`. Rejects with 'not-found' if it does not exist, and with 'state' if
 * it is in use.
 */
export async function requireIdleDisk(path: string): Promise<Disk> {
  const disk = (await readDisks()).find((candidate) => candidate.path === path);
  if (!disk) throw new RyokanError('not-found', msg('disk.missing')`The node has no disk '${path}'.`);
  if (isBusy(disk)) {
    throw new RyokanError(
      'state',
      msg('disk.busy')`${path} (${diskLabel(disk)}) is in use: ${disk.usage.join(', ')}`,
    );
  }
  return disk;
}

/** Like `requireIdleDisk`, but also requires the disk to be blank or wiped. */
export async function requireEmptyDisk(path: string): Promise<Disk> {
  const disk = await requireIdleDisk(path);
  if (disk.used === undefined) return disk;
  throw new RyokanError(
    'state',
    msg('disk.notEmpty')`${path} (${diskLabel(disk)}) is not empty: ${disk.used}. Wipe it first.`,
  );
}

/** Returns a label by which users can identify a disk, such as `Samsung SSD 870, S5Y1NJ0R`. */
export const diskLabel = ({ model, serial, kind }: Disk): string =>
  [model ?? kind, serial].filter(Boolean).join(', ');
