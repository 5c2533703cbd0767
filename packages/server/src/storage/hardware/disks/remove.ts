/**
 * Removes directories, volume groups and pools from the node's disks. Each function returns the devices that held
 * nothing else, which the caller may wipe.
 */

import { realpath, rm, rmdir } from 'node:fs/promises';
import { join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { type Mount, readMounts } from '../../../host/mount-table.ts';
import { assertNotUsedByConfined } from '../../../host/process/confine.ts';
import { run } from '../../../host/process/exec.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import { lvm, lvmReport } from '../../tools/lvm.ts';
import { zfs, zfsRows } from '../../tools/zfs.ts';
import { withWholeDisks } from './disk.ts';
import { mountUnitName, readMountUnits } from './mount-unit.ts';
import { hasSystemd } from './prepare.ts';
import { poolMembers, readBlockDevices } from './read.ts';
import { firstNames } from './stored-data.ts';

/** Throws if the file system at a mount point holds data that must not be removed with it. */
type AssertUnused = (mountPoint: string) => Promise<void>;

/** Unmounts a directory storage and removes its mount unit. */
export async function removeDirectory(
  name: string,
  assertUnused: AssertUnused,
  task: Pick<TaskContext, 'log'>,
): Promise<string[]> {
  const path = join('/mnt/pve', name);
  const unit = (await readMountUnits()).find((candidate) => candidate.path === path);
  if (!unit) throw new RyokanError('not-found', msg`[disk.noDirectory] there is no mount unit for ${path}`);
  const mount = (await readMounts()).findLast(({ point }) => point === path);
  if (mount) await assertUnused(path);
  if (mount) await assertNotUsedByConfined(mount);
  const disks = withWholeDisks(await devicesOf(mount), await readBlockDevices());
  if (hasSystemd()) await run('systemctl', ['disable', '--now', mountUnitName(path)]);
  else if (mount) await run('umount', [path]);
  await rm(unit.unitfile, { force: true });
  if (hasSystemd()) await run('systemctl', ['daemon-reload']);
  await rmdir(path).catch(() => {});
  task.log(msg`[disk.unmounted] unmounted ${path} and removed its unit`);
  return disks;
}

/** Returns no device for a mounted subdirectory or subvolume, because its file system holds other data too. */
const devicesOf = async (mount: Mount | undefined): Promise<string[]> =>
  mount?.root === '/' && mount.source.startsWith('/dev/') ? [await realpath(mount.source)] : [];

export async function removeVolumeGroup(name: string, task: Pick<TaskContext, 'log'>): Promise<string[]> {
  const volumes = await lvmReport('lvs', ['lv_name'], name);
  if (volumes.length > 0) {
    const names = volumes.map((row) => row.lv_name).join(', ');
    throw new RyokanError(
      'state',
      msg`[disk.groupNotEmpty] the volume group '${name}' still has logical volumes: ${names}`,
    );
  }
  const disks = await disksOfGroup(name);
  await lvm('vgremove', [name]);
  task.log(msg`[disk.groupRemoved] removed volume group '${name}'`);
  return disks;
}

export async function removeThinPool(
  group: string,
  name: string,
  task: Pick<TaskContext, 'log'>,
): Promise<string[]> {
  const rows = await lvmReport('lvs', ['lv_name', 'lv_attr', 'pool_lv'], group);
  if (!rows.some((row) => row.lv_name === name && row.lv_attr.startsWith('t'))) {
    throw new RyokanError(
      'not-found',
      msg`[storage.noThinPool] the volume group '${group}' has no thin pool '${name}'`,
    );
  }
  const inside = rows.filter((row) => row.pool_lv === name).map((row) => row.lv_name);
  if (inside.length > 0) {
    throw new RyokanError(
      'state',
      msg`[disk.poolNotEmpty] the thin pool '${group}/${name}' still has volumes: ${inside.join(', ')}`,
    );
  }
  await lvm('lvremove', ['--yes', `${group}/${name}`]);
  task.log(msg`[disk.thinPoolRemoved] removed thin pool '${group}/${name}'`);
  return rows.length > 1 ? [] : removeVolumeGroup(group, task);
}

async function disksOfGroup(name: string): Promise<string[]> {
  const rows = await lvmReport('pvs', ['pv_name', 'vg_name']);
  return rows.filter((row) => row.vg_name === name).map((row) => row.pv_name);
}

/** Unlike `vgremove`, `zpool destroy` removes everything that is not open. */
async function assertPoolEmpty(pool: string, assertUnused: AssertUnused): Promise<void> {
  const datasets = await zfsRows(
    'zfs',
    ['name', 'type', 'mountpoint', 'mounted'],
    ['-r', '-t', 'filesystem,volume', pool],
  );
  const volumes = datasets
    .filter(({ name, type }) => type === 'volume' || /\/(?:subvol|basevol)-\d+-[^/]+$/.test(name))
    .map(({ name }) => name);
  if (volumes.length > 0)
    throw new RyokanError(
      'state',
      msg`[disk.zpoolNotEmpty] the ZFS pool '${pool}' still has volumes: ${firstNames(volumes)}. Move or delete them first`,
    );
  // The mount table also has the datasets with `mountpoint=legacy`.
  const names = new Set(datasets.map(({ name }) => name));
  const points = [
    ...datasets.flatMap(({ mountpoint, mounted }) =>
      mounted === 'yes' && mountpoint.startsWith('/') ? mountpoint : [],
    ),
    ...(await readMounts()).flatMap(({ type, source, point }) =>
      type === 'zfs' && names.has(source) ? point : [],
    ),
  ];
  for (const point of new Set(points)) await assertUnused(point);
}

export async function removePool(
  name: string,
  assertUnused: AssertUnused,
  task: Pick<TaskContext, 'log'>,
): Promise<string[]> {
  await assertPoolEmpty(name, assertUnused);
  // A label is no proof of membership, because an exported pool or a guest's pool can have the same name.
  const members = [...(await poolMembers(name)).keys()].filter((path) => path.startsWith('/dev/'));
  const disks = withWholeDisks(members, await readBlockDevices());
  await zfs('zpool', ['destroy', name]);
  task.log(msg`[disk.zpoolDestroyed] destroyed ZFS pool '${name}'`);
  return disks;
}
