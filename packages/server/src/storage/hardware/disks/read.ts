/** Reads the list of disks on this node. */

import { constants } from 'node:fs';
import { open, readdir, realpath } from 'node:fs/promises';
import { join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { errorCode } from '../../../host/files.ts';
import { isLabNode, type NodeSettings } from '../../../host/node-settings.ts';
import { ExecError, run } from '../../../host/process/exec.ts';
import { deadline } from '../../../util/deadline.ts';
import { lvmReport } from '../../tools/lvm.ts';
import { failedWith, zfs, zfsRows } from '../../tools/zfs.ts';
import { sparePaths, unreachableDevices, withPartitions } from '../san/lvm-filter.ts';
import { readSanDevices } from '../san/topology.ts';
import { type BlockDevice, type Disk, type DiskOwners, deviceColumns, disksOf, isBusy } from './disk.ts';
import { readLabDisks } from './lab-disks.ts';
import { readPoolMembers } from './pool-status.ts';

export async function readDisks(): Promise<Disk[]> {
  return disksOf(...(await Promise.all([readBlockDevices(), readOwners()])));
}

/** Returns the disks that the node may use. For a lab node these are its lab disks, if it has any. */
export async function readNodeDisks(settings: NodeSettings): Promise<Disk[]> {
  const labDisks = isLabNode(settings) ? readLabDisks() : [];
  return labDisks.length > 0 ? labDisks : readDisks();
}

export async function readBlockDevices(): Promise<readonly BlockDevice[]> {
  const { stdout } = await run('lsblk', ['--json', '--bytes', '--output', deviceColumns], {
    timeout: 20_000,
  });
  return (JSON.parse(stdout) as { blockdevices: readonly BlockDevice[] }).blockdevices;
}

/** Returns the pool of each device that ZFS has open. */
export const poolMembers = async (...pools: readonly string[]): Promise<Map<string, string>> =>
  readPoolMembers(await zfs('zpool', ['status', '-P', '-L', ...pools], deadline(20_000, 'fixed')));

/** Returns true if the command failed because it is not installed or the kernel has no ZFS. */
const isNotInstalled = (error: unknown): boolean =>
  (error instanceof RyokanError && error.cause instanceof ExecError && error.cause.code === -1) ||
  failedWith(error, /ZFS modules|\/dev\/zfs/);

/**
 * Reads the volume groups, OSDs and ZFS pools. If LVM or ZFS is not installed, the corresponding list is
 * empty. After any other failure, their disks count as being in use.
 */
async function readOwners(): Promise<DiskOwners> {
  const unknown: string[] = [];
  const noneFor = (signature: string) => (error: unknown) => {
    if (!isNotInstalled(error)) unknown.push(signature);
    return [];
  };
  const [volumes, pools] = await Promise.all([
    // With `lv_tags`, the report has one row per logical volume on each physical volume.
    lvmReport('pvs', ['pv_name', 'vg_name', 'lv_tags']).catch(noneFor('LVM2_member')),
    zfsRows('zpool', ['name']).catch(noneFor('zfs_member')),
  ]);
  const grouped = volumes.filter((row) => row.vg_name !== '');
  return {
    volumeGroups: withUnscannedDevices(new Map(grouped.map((row) => [row.pv_name, row.vg_name]))),
    osds: osdsIn(grouped),
    pools: new Set(pools.map(({ name }) => name)),
    poolMembers: new Map(pools.length > 0 ? await poolMembers().catch(noneFor('zfs_member')) : []),
    unknown,
  };
}

/** Adds the SAN devices that LVM skips, which would otherwise look unused. */
function withUnscannedDevices(groups: Map<string, string>): Map<string, string> {
  const luns = readSanDevices();
  for (const [spare, used] of sparePaths(luns))
    for (const device of withPartitions([used])) {
      const group = groups.get(`/dev/${device}`);
      if (group !== undefined) groups.set(`/dev/${device.replace(used, spare)}`, group);
    }
  for (const device of withPartitions(unreachableDevices(luns)))
    groups.set(`/dev/${device}`, '(query failed)');
  return groups;
}

/**
 * Returns the OSD IDs on each physical volume, based on the LVM tags that Ceph sets, such as
 * `ceph.osd_id=3,ceph.type=block`. A partition with a database or log has no tags and is listed by its UUID.
 */
export function osdsIn(
  volumes: readonly Readonly<Record<'pv_name' | 'lv_tags', string>>[],
): Map<string, number[]> {
  const osds = new Map<string, number[]>();
  for (const { pv_name: disk, lv_tags: tags } of volumes) {
    const id = /(?:^|,)ceph\.osd_id=(\d+)/.exec(tags)?.[1];
    if (id === undefined) continue;
    const partitions = tags.match(/(?<=ceph\.(?:db|wal)_uuid=)[0-9a-f]{8}-[0-9a-f-]{27}/g) ?? [];
    for (const key of [disk, ...partitions])
      osds.set(key, [...new Set([...(osds.get(key) ?? []), Number(id)])]);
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
 * Returns the disk or partition at `path`. Throws 'not-found' if it does not exist, and 'state' if it is in
 * use.
 */
export function requireIdle(disks: readonly Disk[], path: string): Disk {
  const disk = disks.find((candidate) => candidate.path === path);
  if (!disk) throw new RyokanError('not-found', msg`[disk.missing] the node has no disk '${path}'`);
  if (isBusy(disk)) {
    throw new RyokanError(
      'state',
      msg`[disk.busy] ${path} (${diskLabel(disk)}) is in use: ${disk.usage.join(', ')}`,
    );
  }
  return disk;
}

/** Like `requireIdle` for the node's block devices. Also rejects a device that something holds exclusively. */
export async function requireIdleDisk(path: string): Promise<Disk> {
  const disk = requireIdle(await readDisks(), path);
  if (await isHeldExclusively(path)) {
    throw new RyokanError(
      'state',
      msg`[disk.held] ${path} (${diskLabel(disk)}) is held by the kernel or a program, for example as part of a btrfs file system or by a mount in a container. Release it first`,
    );
  }
  return disk;
}

/** lsblk shows neither mounts in other namespaces nor the further devices of a file system. See O_EXCL in open(2). */
export async function isHeldExclusively(path: string): Promise<boolean> {
  try {
    await (await open(path, constants.O_RDONLY | constants.O_EXCL)).close();
    return false;
  } catch (error) {
    return errorCode(error) === 'EBUSY';
  }
}

/** Returns the types of the signatures that are on the device itself. */
export async function readSignatures(path: string, timeout?: number): Promise<string[]> {
  const { stdout } = await run('wipefs', ['--no-act', '--noheadings', '--output', 'TYPE', path], { timeout });
  return [...new Set(stdout.split(/\s+/).filter(Boolean))];
}

/** Like `requireIdleDisk`, but also requires the disk to be blank or wiped. */
export async function requireEmptyDisk(path: string): Promise<Disk> {
  const disk = await requireIdleDisk(path);
  // lsblk reports what udev has cached, which misses what another node has written to a shared disk.
  const emptyTables = ['dos', 'PMBR', ...(disk.gpt ? ['gpt'] : [])];
  const used = disk.used ?? (await readSignatures(path)).find((type) => !emptyTables.includes(type));
  if (used === undefined) return disk;
  throw new RyokanError(
    'state',
    msg`[disk.notEmpty] ${path} (${diskLabel(disk)}) is not empty: ${used}. Wipe it first`,
  );
}

/** Returns a label by which users can identify a disk, such as `Samsung SSD 870, S5Y1NJ0R`. */
export const diskLabel = ({ model, serial, kind }: Disk): string =>
  [model ?? kind, serial].filter(Boolean).join(', ');
