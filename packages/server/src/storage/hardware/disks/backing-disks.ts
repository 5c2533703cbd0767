/** Finds the disks that hold a file or block device, through partitions, LVM, md, btrfs subvolumes and ZFS. */

import { existsSync } from 'node:fs';
import { readFile, realpath } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { readDirOrEmpty } from '../../../host/files.ts';
import { type Mount, readMounts } from '../../../host/mount-table.ts';
import { networkFileSystemOf } from '../../core/activation/network-paths.ts';
import { lvmReport } from '../../tools/lvm.ts';
import { poolMembers } from './read.ts';

/** The sources of the topology, which tests replace. */
export interface DiskTopology {
  /** Mount point of sysfs. */
  readonly sys: string;
  /** Directory of the device nodes. */
  readonly dev: string;
  mounts(): Promise<readonly Pick<Mount, 'point' | 'source' | 'type'>[]>;
  poolDevices(pool: string): Promise<string[]>;
  groupDevices(group: string): Promise<string[]>;
}

const thisMachine: DiskTopology = {
  sys: '/sys',
  dev: '/dev',
  mounts: readMounts,
  poolDevices: async (pool) => [...(await poolMembers(pool)).keys()],
  groupDevices: async (group) =>
    (await lvmReport('pvs', ['pv_name', 'vg_name']))
      .filter((row) => row.vg_name === group)
      .map((row) => row.pv_name),
};

/**
 * Returns the kernel names of the disks, or none for a path that is not on a local disk. `vgname` and `thinpool`
 * are those of an LVM storage, whose inactive volumes have no device node.
 */
export async function backingDisks(
  path: string,
  { vgname, thinpool }: Readonly<Record<string, string | undefined>> = {},
  topology = thisMachine,
): Promise<string[]> {
  const { sys, dev } = topology;
  const disksOf = async (devices: readonly string[]) => {
    const present = devices.filter((device) => existsSync(device));
    const names = await Promise.all(present.map(async (device) => basename(await realpath(device))));
    return [...new Set((await Promise.all(names.map((name) => disksBelow(sys, name)))).flat())];
  };
  const disksOfDataset = async (dataset: string) =>
    disksOf(await topology.poolDevices(dataset.split('/')[0] ?? ''));
  if (path.startsWith(`${dev}/zvol/`)) return disksOfDataset(path.slice(`${dev}/zvol/`.length));
  if (await networkFileSystemOf(path)) return [];
  if (!existsSync(path)) {
    if (vgname === undefined) return [];
    const mapperName = [vgname, `${thinpool}_tdata`].map((name) => name.replaceAll('-', '--')).join('-');
    const ofPool = thinpool === undefined ? [] : await disksOf([join(dev, 'mapper', mapperName)]);
    return ofPool.length > 0 ? ofPool : disksOf(await topology.groupDevices(vgname));
  }
  const real = await realpath(path);
  if ([dev, join(dev, 'mapper')].includes(dirname(real))) return disksOf([real]);
  // The device number of a file does not help, because each btrfs subvolume and ZFS dataset has its own.
  const mount = (await topology.mounts())
    .filter(({ point }) => point === '/' || `${real}/`.startsWith(`${point}/`))
    .sort((a, b) => a.point.length - b.point.length)
    .at(-1);
  if (mount?.type === 'zfs') return disksOfDataset(mount.source);
  return mount?.source.startsWith(`${dev}/`) ? disksOf([mount.source]) : [];
}

/** Returns true for a disk on USB, whose enclosure usually reports a fixed medium, and for a removable medium. */
export async function isRemovableDisk(name: string, { sys } = thisMachine): Promise<boolean> {
  const link = join(sys, 'class/block', name);
  if (!existsSync(join(link, 'removable'))) return false;
  const [folder, flag] = await Promise.all([realpath(link), readFile(join(link, 'removable'), 'utf8')]);
  return /\/usb\d+\//.test(folder) || flag.trim() === '1';
}

async function disksBelow(sys: string, name: string): Promise<string[]> {
  const link = join(sys, 'class/block', name);
  if (!existsSync(link)) return [name];
  const folder = await realpath(link);
  const lower = existsSync(join(folder, 'partition'))
    ? [basename(dirname(folder))]
    : readDirOrEmpty(join(folder, 'slaves'));
  return lower.length === 0 ? [name] : (await Promise.all(lower.map((next) => disksBelow(sys, next)))).flat();
}
