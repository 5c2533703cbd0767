/**
 * Wipes disks, and prepares empty ones for use by storages. Operations that create something refuse a disk
 * that is not empty.
 */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { makePublicFolders, syncFolder, writeFileAtomic } from '../../../host/files.ts';
import { readMounts } from '../../../host/mount-table.ts';
import { run } from '../../../host/process/exec.ts';
import { runTool } from '../../../host/process/tools.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import { textArg, UndoSkipped, type UndoTable } from '../../../tasks/undo.ts';
import { lvm, lvmReport } from '../../tools/lvm.ts';
import { waitForUdev } from '../../tools/udev.ts';
import { zfs } from '../../tools/zfs.ts';
import { isOnDevice } from './disk.ts';
import { type MountUnit, mountUnitName, mountUnitText, readMountUnits, unitFolder } from './mount-unit.ts';
import { diskLabel, readDisks, requireEmptyDisk, requireIdleDisk, stableDiskPath } from './read.ts';

/**
 * Undo step that wipes a disk after a task failed to finish setting it up. Its arguments are `{ device }`. It is
 * registered only after the task's first change has succeeded, because a concurrent task may have taken the disk.
 */
const clearUndo = 'disk.clear';
const mib = 1024 ** 2;
/**
 * Number of bytes to zero at the start of a disk, where RAID controllers and boot loaders store their
 * signatures.
 */
export const wipeLengthBytes = 200 * mib;

export function diskUndos(table: UndoTable): void {
  table.onLocal(clearUndo, async (args, { interrupted }) => {
    const device = textArg(args, 'device');
    // After a reboot, the name may belong to another disk. The user may also have put the disk to use since.
    if (interrupted)
      throw new UndoSkipped(
        msg`[disk.notCleared] the setup of ${device} was interrupted. Check the disk, and wipe it if necessary`,
      );
    await clearDisk(device);
  });
}

export async function initializeGpt(
  device: string,
  uuid: string | undefined,
  task: TaskContext,
): Promise<void> {
  const disk = await requireEmptyDisk(device);
  await runTool('sgdisk', [device, '--disk-guid', uuid ?? 'R']);
  await waitForUdev();
  task.log(msg`[disk.gptCreated] created a GUID partition table on ${device} (${diskLabel(disk)})`);
}

export async function wipe(device: string, task: Pick<TaskContext, 'log'>): Promise<void> {
  const disk = await requireIdleDisk(device);
  const parts = (await readDisks()).filter(({ parent }) => parent === device).map(({ path }) => path);
  await run('wipefs', ['--all', '--force', ...parts, device]);
  const length = Math.min(wipeLengthBytes, disk.size);
  await run('blkdiscard', ['--zeroout', '--force', '--length', String(length), device]);
  if (!disk.parent) await run('blockdev', ['--rereadpt', device]).catch(() => {});
  await waitForUdev();
  task.log(msg`[disk.wiped] wiped ${device} (${diskLabel(disk)})`);
}

/** Removes everything from the disk. It was empty before the task, so only what the task created is lost. */
async function clearDisk(device: string): Promise<void> {
  const rows = await lvmReport('pvs', ['pv_name', 'vg_name']);
  const group = rows.find((row) => row.pv_name === device)?.vg_name;
  if (group) await lvm('vgremove', ['--force', group]);
  for (const { point, source } of await readMounts())
    if (isOnDevice(source, device)) await run('umount', [point]);
  await wipe(device, { log: () => {} });
}

export async function createVolumeGroup(
  device: string,
  name: string,
  task: Pick<TaskContext, 'undo' | 'log'>,
): Promise<void> {
  const disk = await requireEmptyDisk(device);
  await assertVolumeGroupNameUnused(name);
  await lvm('vgcreate', ['--yes', name, device]);
  task.undo(clearUndo, { device });
  task.log(msg`[disk.groupCreated] created volume group '${name}' on ${device} (${diskLabel(disk)})`);
}

/**
 * Creates a thin pool that fills a new volume group. LVM reserves space for a spare copy of the metadata,
 * used for repairs.
 */
export async function createThinPool(device: string, name: string, task: TaskContext): Promise<void> {
  await createVolumeGroup(device, name, task);
  const [row] = await lvmReport('vgs', ['vg_free', 'vg_extent_size'], name);
  const free = Number(row?.vg_free);
  const extent = Number(row?.vg_extent_size);
  // Running out of metadata space is worse than running out of data space. One percent is enough for 64 KiB
  // chunks and many snapshots.
  const metadata = Math.min(Math.max(roundUp(free / 100, extent), roundUp(4 * mib, extent)), 16 * 1024 * mib);
  const size = Math.floor((free - 2 * metadata) / extent) * extent;
  const options = ['--type', 'thin-pool', '--size', `${size}b`, '--poolmetadatasize', `${metadata}b`];
  await lvm('lvcreate', ['--yes', ...options, '--name', name, name]);
  task.log(msg`[disk.thinPoolCreated] created thin pool '${name}/${name}'`);
}

const roundUp = (size: number, unit: number): number => Math.ceil(size / unit) * unit;

export async function assertVolumeGroupNameUnused(name: string): Promise<void> {
  if ((await lvmReport('vgs', ['vg_name'])).some((row) => row.vg_name === name))
    throw new RyokanError('exists', msg`[disk.groupExists] the volume group '${name}' already exists`);
  // vgcreate would refuse the name too, but only after the disk was erased.
  if (existsSync(`/dev/${name}`))
    throw new RyokanError(
      'exists',
      msg`[disk.groupNameInDev] a volume group cannot be named like /dev/${name}. Choose another name`,
    );
}

export interface PoolRequest {
  readonly name: string;
  readonly devices: readonly string[];
  readonly raidlevel: string;
  readonly draid?: string | undefined;
  readonly ashift: number;
  readonly compression: string;
}

export async function createPool(request: PoolRequest, task: TaskContext): Promise<void> {
  const { name, devices, ashift, compression } = request;
  poolLayout(request);
  for (const device of devices) await requireEmptyDisk(device);
  const stablePaths = await Promise.all(devices.map((device) => stableDiskPath(device)));
  const layout = poolLayout({ ...request, devices: stablePaths });
  const options = ['-o', `ashift=${ashift}`, '-O', `compression=${compression}`];
  await zfs('zpool', ['create', ...options, name, ...layout]);
  task.log(msg`[disk.zpoolCreated] created ZFS pool '${name}' on ${devices.join(', ')}`);
}

/** Minimum number of disks for each RAID level. */
const minDisksByLevel: Readonly<Record<string, number>> = {
  single: 1,
  mirror: 2,
  raid10: 4,
  raidz: 3,
  raidz2: 4,
  raidz3: 5,
  draid: 2,
  draid2: 3,
  draid3: 4,
};

/**
 * Returns the vdev arguments for `zpool create`, such as `mirror /dev/sda /dev/sdb mirror /dev/sdc /dev/sdd`.
 */
export function poolLayout({ raidlevel, devices, draid }: PoolRequest): string[] {
  const minDisks = minDisksByLevel[raidlevel] ?? 1;
  const count = devices.length;
  if (new Set(devices).size < count || count < minDisks) {
    throw new RyokanError(
      'parameter',
      msg`[disk.tooFew] ${raidlevel} needs at least ${minDisks} different disks`,
    );
  }
  if (raidlevel === 'single') {
    if (count === 1) return [...devices];
    throw new RyokanError('parameter', msg`[disk.onlyOne] a pool without redundancy is created on one disk`);
  }
  if (raidlevel === 'raid10') {
    if (count % 2 === 0) {
      return devices.flatMap((device, index) => (index % 2 === 0 ? ['mirror', device] : [device]));
    }
    throw new RyokanError('parameter', msg`[disk.evenNumber] raid10 needs an even number of disks`);
  }
  const value = (key: string) => new RegExp(`${key}=(\\d+)`).exec(draid ?? '')?.[1];
  const data = value('data');
  const spares = value('spares');
  const details = `${data ? `:${data}d` : ''}${spares ? `:${spares}s` : ''}`;
  return [raidlevel.startsWith('draid') ? raidlevel + details : raidlevel, ...devices];
}

export async function createDirectory(
  { device, name, filesystem }: { device: string; name: string; filesystem: 'ext4' | 'xfs' },
  task: TaskContext,
): Promise<MountUnit> {
  const disk = await requireEmptyDisk(device);
  const path = join('/mnt/pve', name);
  if ((await readMountUnits()).some((unit) => unit.path === path) || (await isMounted(path))) {
    throw new RyokanError('exists', msg`[disk.folderInUse] something is already mounted at ${path}`);
  }
  const part = disk.parent ? device : await addPartition(device);
  if (!disk.parent) task.undo(clearUndo, { device });
  await run(`mkfs.${filesystem}`, ['-q', part]);
  if (disk.parent) task.undo(clearUndo, { device });
  task.log(
    msg`[disk.fileSystemCreated] created an ${filesystem} file system on ${part} (${diskLabel(disk)})`,
  );
  const { stdout } = await run('blkid', ['--output', 'value', '--match-tag', 'UUID', part]);
  const unit = { path, device: `/dev/disk/by-uuid/${stdout.trim()}`, type: filesystem, options: 'defaults' };
  await makePublicFolders(path);
  await writeFileAtomic(join(unitFolder, mountUnitName(path)), mountUnitText(name, unit));
  await syncFolder(unitFolder);
  if (hasSystemd()) {
    await run('systemctl', ['daemon-reload']);
    await run('systemctl', ['enable', '--now', mountUnitName(path)]);
  } else await run('mount', [part, path]);
  task.log(msg`[disk.mounted] mounted it at ${path}`);
  return { ...unit, unitfile: join(unitFolder, mountUnitName(path)) };
}

export const hasSystemd = (): boolean => existsSync('/run/systemd/system');

const isMounted = async (path: string): Promise<boolean> =>
  (await readMounts()).some(({ point }) => point === path);

/** Creates a partition that spans the whole disk and returns its path. */
async function addPartition(device: string): Promise<string> {
  await runTool('sgdisk', ['--new=1:0:0', '--typecode=1:8300', device]);
  await waitForUdev();
  const part = (await readDisks()).find(({ parent }) => parent === device);
  if (part) return part.path;
  throw new RyokanError('failed', msg`[disk.noPartition] the new partition of ${device} did not appear`);
}
