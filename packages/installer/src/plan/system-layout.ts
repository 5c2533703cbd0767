/** Plans the partitions, volumes and file systems of the system disks. */
import { readableSize } from '@ryokan/api/display/readable-size.ts';
import type { DiskSetup } from '../answer/answer.ts';
import { swapProblems } from '../answer/check-disks.ts';
import { describeDisks } from '../inventory/describe.ts';
import type { Disk, Inventory } from '../inventory/inventory.ts';
import { type Problem, problem, type Result, refuse, resultOf } from '../problem.ts';
import type { FileSystem, Partition, Plan, PlannedDisk } from './plan.ts';
import { type SelectedDisks, selectionField, stablePathOf } from './select-disks.ts';
import { GiB, MiB, roundDown, volumeSizes } from './volume-sizes.ts';

export type SystemLayout = Pick<Plan, 'disks' | 'mirror' | 'volumeGroup' | 'fileSystems'>;

/** The unpacked system, a second kernel and a DKMS build fit into this. */
const minRootBytes = 4 * GiB;
/** mdadm puts up to 129 MiB of metadata before the data. */
const mirrorMetadataBytes = 132 * MiB;

const partitionTypes = {
  biosBoot: '21686148-6449-6e6f-744e-656564454649',
  esp: 'c12a7328-f81f-11d2-ba4b-00a0c93ec93b',
  lvm: 'e6d6d379-f507-44c2-a23c-238f2a3df928',
  md: 'a19d880f-05fc-4d3b-a006-743f0f84911e',
  btrfs: '0fc63daf-8483-4772-8e79-3d69d8477de4',
};

const partitionPath = ({ name }: Disk, number: number): string =>
  `/dev/${name}${/\d$/.test(name) ? 'p' : ''}${number}`;
const hasLargeSectors = ({ sectorBytes = 512 }: Disk): boolean => sectorBytes > 512;

export function plannedDisk(
  disk: Disk,
  inventory: Inventory,
  role: PlannedDisk['role'],
  partitions: readonly Partition[] = [],
): PlannedDisk {
  const { name, model, serial, sizeBytes, sectorBytes = 512, contents } = disk;
  const stablePath = stablePathOf(disk, inventory.disks);
  return {
    path: `/dev/${name}`,
    stablePath,
    role,
    model,
    serial,
    sizeBytes,
    sectorBytes,
    contents,
    partitions,
  };
}

/** Returns `name`, or `name1` and so on if a kept disk has it. Renaming the other would write to that disk. */
export function unusedName(name: string, type: string, kept: readonly Disk[]): string {
  const used = kept.flatMap(({ contents }) => contents.filter((item) => item.type === type));
  for (let number = 0; ; number++) {
    const candidate = `${name}${number || ''}`;
    if (!used.some((item) => item.name === candidate)) return candidate;
  }
}

export function planSystem(
  setup: DiskSetup,
  selected: SelectedDisks,
  inventory: Inventory,
): Result<SystemLayout> {
  const field = selectionField('disk-setup', setup);
  const { system } = selected;
  const unbootable = system.filter(hasLargeSectors);
  if (inventory.bootMode === 'bios' && unbootable.length > 0) {
    const { en, ja } = describeDisks(unbootable);
    return refuse(
      problem(
        field,
        `A BIOS cannot boot from 4096-byte sectors: ${en}. Start the installer in UEFI mode.`,
        `BIOS では 4096 バイトセクタのディスクから起動できません: ${ja}。インストーラを UEFI モードで起動してください。`,
      ),
    );
  }
  // All members get the same partitions, so that either can replace the other.
  const hdsize = (setup.lvm ?? setup.btrfs)?.hdsize ?? Infinity;
  const diskBytes = roundDown(Math.min(hdsize * GiB, ...system.map((disk) => disk.sizeBytes)), MiB);
  const espBytes = diskBytes > 100 * GiB ? GiB : 512 * MiB;
  // 1 MiB each for the two copies of the GPT and for the BIOS boot partition.
  const systemBytes = diskBytes - espBytes - 3 * MiB;
  const kind = setup.btrfs ? 'btrfs' : setup.md ? 'md' : 'lvm';
  const disks = system.map((disk) =>
    plannedDisk(disk, inventory, 'system', partitionsOf(disk, espBytes, systemBytes, partitionTypes[kind])),
  );
  const members = system.map((disk) => partitionPath(disk, 3));
  const esps = system.map(espOf);
  const tooSmall = (bytes: number) => rootProblems(rootField(setup, diskBytes) ?? field, bytes, system);
  if (setup.btrfs)
    return resultOf({ disks, fileSystems: [btrfsOf(setup.btrfs, members), ...esps] }, tooSmall(systemBytes));

  const swapTooLarge = [...swapProblems(setup.lvm?.swapsize ?? 0, diskBytes / GiB)];
  if (swapTooLarge.length > 0) return refuse(...swapTooLarge);
  const mirror = setup.md && { path: '/dev/md/system', members };
  const { swap, root, thinPool } = volumeSizes(setup.lvm ?? {}, {
    diskBytes,
    deviceBytes: systemBytes - (mirror ? mirrorMetadataBytes : 0),
    memoryBytes: inventory.memoryBytes,
  });
  const name = unusedName('pve', 'LVM2_member', selected.kept);
  const volumes = Object.entries({ swap, root })
    .filter(([, sizeBytes]) => sizeBytes > 0)
    .map(([volume, sizeBytes]) => ({ name: volume, path: `/dev/${name}/${volume}`, sizeBytes }));
  const device = mirror?.path ?? members[0] ?? '';
  const volumeGroup = { name, device, volumes, thinPool: thinPool && { name: 'data', ...thinPool } };
  const onRoot = { devices: [`/dev/${name}/root`], mountPoint: '/' };
  const fileSystems: FileSystem[] = [
    setup.filesystem === 'xfs'
      ? { type: 'xfs', ...onRoot, formatArguments: ['-f'], mountOptions: 'defaults' }
      : { type: 'ext4', ...onRoot, formatArguments: ['-F'], mountOptions: 'errors=remount-ro' },
    ...esps,
  ];
  if (swap > 0)
    fileSystems.push({
      type: 'swap',
      devices: [`/dev/${name}/swap`],
      formatArguments: ['-f'],
      mountOptions: 'sw',
    });
  return resultOf({ disks, mirror, volumeGroup, fileSystems }, tooSmall(root));
}

function partitionsOf(disk: Disk, espBytes: number, systemBytes: number, systemType: string): Partition[] {
  const rows = [
    ['bios-boot', 'bios-boot', partitionTypes.biosBoot, MiB, MiB],
    ['esp', 'esp', partitionTypes.esp, 2 * MiB, espBytes],
    ['system', 'ryokan-incomplete', systemType, 2 * MiB + espBytes, systemBytes],
  ] as const;
  return rows
    .map(([purpose, name, type, startBytes, sizeBytes], index) => {
      const number = index + 1;
      return { number, path: partitionPath(disk, number), purpose, name, type, startBytes, sizeBytes };
    })
    .filter(({ purpose }) => purpose !== 'bios-boot' || !hasLargeSectors(disk));
}

const espOf = (disk: Disk, index: number): FileSystem => ({
  type: 'vfat',
  devices: [partitionPath(disk, 2)],
  // With larger clusters, 4096-byte sectors would give too few of them for FAT32.
  formatArguments: ['-F', '32', ...(hasLargeSectors(disk) ? ['-s', '1'] : [])],
  ...(index === 0 ? { mountPoint: '/boot/efi' } : {}),
  // A mirror must boot without the disk that has this partition.
  mountOptions: 'umask=0077,nofail',
});

function btrfsOf({ raid, compress = 'off' }: NonNullable<DiskSetup['btrfs']>, devices: string[]): FileSystem {
  const [data, metadata] =
    devices.length === 1 ? ['single', 'dup'] : [raid, raid === 'raid0' ? 'raid1' : raid];
  const options = ['defaults'];
  if (compress !== 'off') options.push(compress === 'on' ? 'compress' : `compress=${compress}`);
  // Without this option, btrfs refuses to mount a mirror that has lost a disk.
  if (raid !== 'raid0') options.push('degraded');
  const formatArguments = ['-f', '-d', data, '-m', metadata];
  return { type: 'btrfs', devices, formatArguments, mountPoint: '/', mountOptions: options.join(',') };
}

/** Returns the option that is most likely the reason for a small root file system. */
function rootField({ lvm, btrfs }: DiskSetup, diskBytes: number): string | undefined {
  if (lvm?.maxroot !== undefined && lvm.maxroot * GiB < minRootBytes) return 'disk-setup.lvm.maxroot';
  if (lvm?.minfree) return 'disk-setup.lvm.minfree';
  if (lvm?.swapsize) return 'disk-setup.lvm.swapsize';
  const hdsize = (lvm ?? btrfs)?.hdsize ?? Infinity;
  return hdsize * GiB < diskBytes + MiB ? `disk-setup.${lvm ? 'lvm' : 'btrfs'}.hdsize` : undefined;
}

function rootProblems(field: string, rootBytes: number, disks: readonly Disk[]): Problem[] {
  if (rootBytes >= minRootBytes) return [];
  const { en, ja } = describeDisks(disks);
  const [size, least] = [Math.max(rootBytes, 0), minRootBytes].map(readableSize);
  return [
    problem(
      field,
      `The root file system needs ${least}, but only ${size} remain for it on ${en}.`,
      `ルートファイルシステムには ${least} が必要ですが、${ja} では ${size} しか確保できません。`,
    ),
  ];
}
