/** Finds out what the node would lose if a PCI device were taken from its driver. */
import { type Dirent, existsSync, readdirSync, readlinkSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { msg, type Text } from '@ryokan/api/text.ts';
import { errorCode, readDirOrEmpty, readTextIfPresent } from '../../../host/files.ts';
import { deviceFolder, linkTargetName } from '../../../host/hardware/pci.ts';
import { readMounts } from '../../../host/mount-table.ts';
import type { DataPaths } from '../../../host/paths.ts';
import { interfaceAddresses } from '../../../network/bridge.ts';
import { isHeldExclusively } from '../../../storage/hardware/disks/read.ts';
import { runningVms, vmProcess } from '../lifecycle/process.ts';

/** Describes each use of the disks, network interfaces and mediated devices behind a PCI function. */
export async function hostUses(paths: DataPaths, address: string, sys: string): Promise<Text[]> {
  const uses: (Text | undefined)[] = [];
  for (const folder of foldersBelow(deviceFolder(address, sys))) {
    const [parent, name] = [basename(dirname(folder)), basename(folder)];
    if (parent === 'net') uses.push(await interfaceUse(folder));
    else if (parent === 'block' || /^nvme\d+n\d+$/.test(name)) uses.push(await diskUse(paths, folder));
    // With NVMe multipathing, the controller has only a hidden path, and the disk belongs to the subsystem.
    else if (/^nvme\d+c\d+n\d+$/.test(name))
      uses.push(await diskUse(paths, join(sys, 'class/block', name.replace(/c\d+/, ''))));
    else if (existsSync(join(folder, 'mdev_type')))
      uses.push(msg`[pci.hasMediated] it provides the mediated device ${name}`);
  }
  return uses.filter((use) => use !== undefined);
}

function subfolders(folder: string): Dirent[] {
  try {
    return readdirSync(folder, { withFileTypes: true }).filter((entry) => entry.isDirectory());
  } catch (error) {
    if (errorCode(error) === 'ENOENT') return [];
    throw error;
  }
}

/** Does not follow symlinks, which in sysfs lead to other devices. */
const foldersBelow = (folder: string): string[] =>
  subfolders(folder).flatMap(({ name }) => [join(folder, name), ...foldersBelow(join(folder, name))]);

const usedBy = (name: string, user: string): Text => msg`[pci.usedBy] ${name} is used by ${user}`;

async function interfaceUse(folder: string): Promise<Text | undefined> {
  const name = basename(folder);
  const upper = readdirSync(folder).find((entry) => entry.startsWith('upper_'));
  const user = linkTargetName(join(folder, 'master')) ?? upper?.slice('upper_'.length);
  if (user !== undefined) return usedBy(name, user);
  const assigned = (await interfaceAddresses()).find(
    ({ device, address }) => device === name && !/^(?:fe80:|169\.254\.)/.test(address),
  );
  return assigned && msg`[pci.hasAddress] ${name} has the address ${assigned.address}`;
}

async function diskUse(paths: DataPaths, diskFolder: string): Promise<Text | undefined> {
  const disk = basename(diskFolder);
  const partitions = subfolders(diskFolder).filter(({ name }) => name.startsWith(disk));
  const mounts = await readMounts();
  for (const folder of [diskFolder, ...partitions.map(({ name }) => join(diskFolder, name))]) {
    const name = basename(folder);
    const [holder] = readDirOrEmpty(join(folder, 'holders'));
    if (holder !== undefined)
      return usedBy(name, readTextIfPresent(join(folder, 'holders', holder, 'dm/name'))?.trim() ?? holder);
    const mount = mounts.find(({ source }) => source === `/dev/${name}`);
    if (mount) return msg`[pci.diskMounted] ${name} is mounted at ${mount.point}`;
    // QEMU does not open a disk exclusively.
    const vmid = runningVms(paths).find((other) => hasOpen(vmProcess(paths, other)?.pid, `/dev/${name}`));
    if (vmid !== undefined) return usedBy(name, `VM ${vmid}`);
  }
  if (!(await isHeldExclusively(`/dev/${disk}`))) return undefined;
  return msg`[pci.diskHeld] ${disk} is held by the kernel or a program, for example as swap or in a ZFS pool`;
}

function hasOpen(pid: number | undefined, path: string): boolean {
  return readDirOrEmpty(`/proc/${pid}/fd`).some((fd) => {
    try {
      return readlinkSync(`/proc/${pid}/fd/${fd}`) === path;
    } catch {
      // The file has been closed meanwhile.
      return false;
    }
  });
}
