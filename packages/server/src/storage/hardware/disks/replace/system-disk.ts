/** Gives a new disk of the system mirror the partitions and boot loaders that the installer gave the others. */
import { existsSync } from 'node:fs';
import { mkdir, readFile } from 'node:fs/promises';
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { writeFileAtomic } from '../../../../host/files.ts';
import { readMounts } from '../../../../host/mount-table.ts';
import { run } from '../../../../host/process/exec.ts';
import { hasSystemd } from '../../../../host/process/systemd.ts';
import { runTool } from '../../../../host/process/tools.ts';
import { reprobeDevice, waitForUdev } from '../../../tools/udev.ts';
import { readSignatures, stableDiskPath } from '../read.ts';
import { type DiskArray, hasData, isLost, type ReplaceTask } from './array.ts';
import {
  biosBootType,
  bootPartitionsFile,
  type Device,
  diskOf,
  espType,
  partitionNumber,
  partitionOfType,
  readBootPartitions,
  readDevices,
} from './inventory.ts';
import type { Layout } from './plan.ts';

const espMountPoint = '/boot/efi';
const workFolder = '/run/ryokan-new-esp';

/** Partitions an empty disk, and returns the partition for the mirror. */
export async function createPartitions(disk: string, { boot, data }: Layout): Promise<string> {
  const partitions = [...boot, data];
  const pathOf = (partition: Device) => `${disk}${/\d$/.test(disk) ? 'p' : ''}${partitionNumber(partition)}`;
  const startKiB = ({ start }: Device) => (start ?? 0) / 2;
  // A new partition could uncover the signature of an earlier array, which udev would start at once.
  for (const partition of partitions)
    await run('blkdiscard', [
      '--zeroout',
      '--force',
      `--offset=${startKiB(partition)}K`,
      '--length=1M',
      disk,
    ]);
  const options = partitions.flatMap((partition) => {
    const number = partitionNumber(partition);
    return [
      `--new=${number}:${startKiB(partition)}K:+${Math.ceil(partition.size / 1024)}K`,
      `--typecode=${number}:${partition.parttype}`,
      // An unattended installation recognizes the name and does not overwrite the disk.
      `--change-name=${number}:${partition.partlabel ?? ''}`,
    ];
  });
  await runTool('sgdisk', ['--clear', '--mbrtogpt', ...options, disk]);
  await run('udevadm', ['wait', '--settle', '--timeout=120', ...partitions.map(pathOf)]);
  await run('wipefs', ['--all', ...partitions.map(pathOf)]);
  await waitForUdev();
  return pathOf(data);
}

/** Every step can be repeated. The entry in `bootPartitionsFile` comes last, because it marks the disk as bootable. */
export async function makeBootable(array: DiskArray, device: string, task: ReplaceTask): Promise<void> {
  const devices = await readDevices();
  const disk = diskOf(devices, device);
  const esp = partitionOfType(disk, espType);
  if (!disk || !esp)
    throw new RyokanError(
      'state',
      msg`[disk.noEsp] the disk of ${device} has no EFI system partition. Replace it with an empty disk`,
    );
  const uuid = await installEfiLoader(esp);
  if (partitionOfType(disk, biosBootType)) await run('grub-install', ['--target=i386-pc', disk.path]);
  if (existsSync('/sys/firmware/efi'))
    await addFirmwareEntry(disk, esp).catch((error: unknown) =>
      task.warn(
        msg`[disk.noFirmwareEntry] The firmware got no boot entry for ${disk.path}. Add the disk to its boot order. The cause: ${textOf(error)}`,
      ),
    );

  const disks = array.members.filter(hasData).flatMap((member) => diskOf(devices, member.device) ?? []);
  await setBiosDisks(disks.filter((member) => partitionOfType(member, biosBootType)));
  const current = disks.map((member) => (member === disk ? uuid : partitionOfType(member, espType)?.uuid));
  const listed = readBootPartitions();
  const gone = listed.filter((entry) => !current.includes(entry));
  await moveEspMount(gone, uuid);
  // An entry may belong to another member that is only disconnected.
  const kept = array.members.some(isLost) ? listed : listed.filter((entry) => !gone.includes(entry));
  await writeFileAtomic(bootPartitionsFile, `${[...new Set([...kept, uuid])].join('\n')}\n`);
}

async function unmountIfMounted(folder: string): Promise<void> {
  if ((await readMounts()).some(({ point }) => point === folder)) await run('umount', ['--lazy', folder]);
}

/** Returns the UUID of the partition's file system. */
async function installEfiLoader(esp: Device): Promise<string> {
  // With larger clusters, 4096-byte sectors would give too few of them for FAT32.
  if ((await readSignatures(esp.path)).length === 0)
    await run('mkfs.vfat', ['-F', '32', ...(esp['log-sec'] > 512 ? ['-s', '1'] : []), esp.path]);
  await reprobeDevice(esp.path);
  await mkdir(workFolder, { recursive: true });
  await unmountIfMounted(workFolder);
  await run('mount', ['--types', 'vfat', esp.path, workFolder]);
  try {
    const options = ['--bootloader-id=debian', '--no-nvram', '--force-extra-removable'];
    await run('grub-install', ['--target=x86_64-efi', `--efi-directory=${workFolder}`, ...options]);
    // Unlike umount, sync reports write errors.
    await run('sync', ['--file-system', workFolder]);
  } finally {
    await unmountIfMounted(workFolder);
  }
  return (
    await run('blkid', ['--probe', '--match-tag', 'UUID', '--output', 'value', esp.path])
  ).stdout.trim();
}

async function addFirmwareEntry(disk: Device, esp: Device): Promise<void> {
  if (esp.partuuid && (await run('efibootmgr', ['--verbose'])).stdout.includes(esp.partuuid)) return;
  const entry = ['--label', 'Ryokan', '--loader', '\\EFI\\debian\\shimx64.efi'];
  await run('efibootmgr', ['--create', '--disk', disk.path, '--part', partitionNumber(esp), ...entry]);
}

/** An update of the package grub-pc writes to these disks, and fails if one of them is missing. */
async function setBiosDisks(disks: readonly Device[]): Promise<void> {
  if (!existsSync('/var/lib/dpkg/info/grub-pc.postinst')) return;
  const paths = await Promise.all(disks.map(({ path }) => stableDiskPath(path)));
  await run('debconf-set-selections', [], {
    input: `grub-pc grub-pc/install_devices multiselect ${paths.join(', ')}\n`,
  });
}

/** Mounts the new partition at /boot/efi if that folder was on a disk that has left the mirror. */
async function moveEspMount(gone: readonly string[], uuid: string): Promise<void> {
  const fstab = await readFile('/etc/fstab', 'utf8');
  const entry = new RegExp(`^UUID=(\\S+)(?=\\s+${espMountPoint}\\s)`, 'm');
  if (![...gone, uuid].includes(entry.exec(fstab)?.[1] ?? '')) return;
  await writeFileAtomic('/etc/fstab', fstab.replace(entry, `UUID=${uuid}`));
  await unmountIfMounted(espMountPoint);
  // systemd would unmount the folder again while its unit is bound to the old device.
  if (hasSystemd()) await run('systemctl', ['daemon-reload']);
  if (!(await readMounts()).some(({ point }) => point === espMountPoint)) await run('mount', [espMountPoint]);
}
