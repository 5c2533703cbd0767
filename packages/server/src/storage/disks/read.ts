/** Asks the node for its disks. */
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

/** A node without LVM or ZFS has neither. */
async function readOwners(): Promise<DiskOwners> {
  const [volumes, pools] = await Promise.all([
    // A line for each logical volume on it.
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

/** Ceph marks the volumes of its OSDs: `ceph.osd_id=3,ceph.type=block`. */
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

/** Links of udev with model and serial number; others have a number alone. */
const speaking = /^(?:ata|nvme|scsi|usb|virtio)-(?!eui\.|nvme\.)/;

/** The name under which a disk is found wherever it is plugged in: `/dev/sda` may be another one after the next boot. */
export async function lastingPath(path: string, folder = '/dev/disk/by-id'): Promise<string> {
  const links = (await readdir(folder).catch(() => [])).filter((name) => speaking.test(name)).sort();
  for (const name of links)
    if ((await realpath(join(folder, name)).catch(() => '')) === path) return join(folder, name);
  return path;
}

/** The disk or partition at `path`. Rejects when there is none, or with 'state' when something uses it. */
export async function requireIdle(path: string): Promise<Disk> {
  const disk = (await readDisks()).find((one) => one.path === path);
  if (!disk) throw new RyokanError('not-found', msg('disk.missing')`The node has no disk '${path}'.`);
  if (isBusy(disk)) {
    throw new RyokanError(
      'state',
      msg('disk.busy')`${path} (${nameOf(disk)}) is in use: ${disk.usage.join(', ')}`,
    );
  }
  return disk;
}

/** The same, and nothing has ever been on it, or it was wiped. */
export async function requireEmpty(path: string): Promise<Disk> {
  const disk = await requireIdle(path);
  if (disk.used === undefined) return disk;
  throw new RyokanError(
    'state',
    msg('disk.notEmpty')`${path} (${nameOf(disk)}) is not empty: ${disk.used}. Wipe it first.`,
  );
}

/** How people tell disks apart: `Samsung SSD 870, S5Y1NJ0R`. */
export const nameOf = ({ model, serial, kind }: Disk): string =>
  [model ?? kind, serial].filter(Boolean).join(', ');
