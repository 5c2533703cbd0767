/** Erases and partitions the disks of a plan. */
import { describeDisks } from '../inventory/describe.ts';
import { type Disk, installedPartitionName } from '../inventory/inventory.ts';
import type { Plan, PlannedDisk } from '../plan/plan.ts';
import { InstallError, type Machine } from './machine.ts';

const MiB = 1024 ** 2;

/** A device name can pass to another disk while the summary is on the screen, for example when a USB disk is swapped. */
export function assertDisksUnchanged(present: readonly Disk[], disks: readonly PlannedDisk[]): void {
  for (const planned of disks) {
    const disk = present.find(({ name }) => `/dev/${name}` === planned.path);
    if (disk && isSameDisk(planned, disk)) continue;
    throw new InstallError({
      en: `disk ${planned.path} has been removed, replaced, changed or mounted since it was selected. Nothing was written. Start the installer again`,
      ja: `ディスク ${planned.path} は、選択した後に取り外し、交換、変更、またはマウントされました。何も書き込んでいません。インストーラを起動し直してください。`,
    });
  }
}

/** A disk on a slow controller can appear after the plan was made. vgcreate would fail only after the erasure. */
export function assertGroupNameFree(present: readonly Disk[], { disks, volumeGroup }: Plan): void {
  if (!volumeGroup) return;
  const others = present
    .filter(({ name }) => !disks.some(({ path }) => path === `/dev/${name}`))
    .filter(({ contents }) =>
      contents.some(({ type, name }) => type === 'LVM2_member' && name === volumeGroup.name),
    );
  if (others.length === 0) return;
  const { en, ja } = describeDisks(others);
  throw new InstallError({
    en: `a volume group '${volumeGroup.name}' has appeared on ${en} since the disks were selected. Nothing was written. Select the disks again`,
    ja: `ディスクを選択した後に、${ja} でボリュームグループ「${volumeGroup.name}」が見つかりました。何も書き込んでいません。ディスクを選択し直してください。`,
  });
}

const isSameDisk = (planned: PlannedDisk, disk: Disk): boolean =>
  disk.unavailable === undefined &&
  [planned.path, ...(disk.udev.DEVLINKS ?? '').split(' ')].includes(planned.stablePath) &&
  disk.model === planned.model &&
  disk.serial === planned.serial &&
  disk.sizeBytes === planned.sizeBytes &&
  (disk.sectorBytes ?? 512) === planned.sectorBytes &&
  JSON.stringify(disk.contents) === JSON.stringify(planned.contents);

interface BlockDevice {
  readonly name: string;
  readonly type: string;
  readonly children?: readonly BlockDevice[];
}

/** Returns the disks and everything that is built on them. Each device comes before those that it uses. */
async function devicesOn({ run }: Machine, disks: readonly PlannedDisk[]): Promise<BlockDevice[]> {
  await run('udevadm', ['settle']);
  const paths = disks.map(({ path }) => path);
  const { stdout } = await run('lsblk', ['--json', '--paths', '--output', 'NAME,TYPE', ...paths]);
  const flatten = (device: BlockDevice): BlockDevice[] => [
    ...(device.children ?? []).flatMap(flatten),
    device,
  ];
  const devices = (JSON.parse(stdout) as { blockdevices: BlockDevice[] }).blockdevices.flatMap(flatten);
  return [...new Map(devices.map((device) => [device.name, device])).values()];
}

/** Stops the volumes and arrays that udev has activated on the disks, and returns the partitions. */
async function release(machine: Machine, disks: readonly PlannedDisk[]): Promise<string[]> {
  const devices = await devicesOn(machine, disks);
  const partitions: string[] = [];
  for (const { name, type } of devices) {
    if (name.startsWith('/dev/mapper/')) await machine.run('dmsetup', ['remove', '--retry', name]);
    // The partitions of an array disappear with it.
    else if (/^\/dev\/md\d+p\d+$/.test(name)) continue;
    else if (name.startsWith('/dev/md')) await machine.run('mdadm', ['--stop', name]);
    else if (type === 'part') partitions.push(name);
  }
  return partitions;
}

export async function partitionDisks(machine: Machine, disks: readonly PlannedDisk[]): Promise<void> {
  const { run } = machine;
  // Without --force, wipefs refuses a device that is in use.
  const oldPartitions = await release(machine, disks);
  if (oldPartitions.length > 0) await run('wipefs', ['--all', ...oldPartitions]);
  await release(machine, disks);
  await run('wipefs', ['--all', ...disks.map(({ path }) => path)]);
  await run('udevadm', ['settle']);

  for (const disk of disks.filter(({ partitions }) => partitions.length > 0))
    await run('sgdisk', ['--clear', ...partitionArguments(disk), disk.path]);
  const partitions = disks.flatMap((disk) => disk.partitions);
  const paths = partitions.map(({ path }) => path);
  await run('udevadm', ['wait', '--settle', '--timeout=120', ...paths]);

  // A new partition can uncover the signatures of an even older layout, which udev activates at once.
  await release(machine, disks);
  await run('wipefs', ['--all', ...paths]);
  for (const { path, sizeBytes } of partitions) {
    const count = Math.min(4, sizeBytes / MiB);
    await run('dd', ['if=/dev/zero', `of=${path}`, 'bs=1M', `count=${count}`, 'conv=nocreat,fsync']);
  }
  await run('udevadm', ['settle']);
}

const partitionArguments = ({ partitions, sectorBytes }: PlannedDisk): string[] =>
  partitions.flatMap(({ number, name, type, startBytes, sizeBytes }) => [
    `--new=${number}:${startBytes / sectorBytes}:${(startBytes + sizeBytes) / sectorBytes - 1}`,
    `--typecode=${number}:${type}`,
    `--change-name=${number}:${name}`,
  ]);

/** From now on, an unattended installation refuses these disks. */
export async function markInstalled({ run }: Machine, disks: readonly PlannedDisk[]): Promise<void> {
  for (const { path, partitions } of disks)
    for (const { number } of partitions.filter(({ purpose }) => purpose === 'system'))
      await run('sgdisk', [`--change-name=${number}:${installedPartitionName}`, path]);
}
