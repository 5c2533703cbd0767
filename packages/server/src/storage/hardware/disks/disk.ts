/**
 * Pure functions that build a node's disk list from lsblk(8) output. The usage of a disk determines which
 * operations are allowed on it.
 */

/**
 * A device as reported by `lsblk --json --bytes`. Its children are its partitions and any devices stacked on
 * it.
 */
export interface BlockDevice {
  readonly path: string;
  readonly type: string;
  readonly size: number;
  readonly model?: string | null;
  readonly serial?: string | null;
  readonly vendor?: string | null;
  readonly wwn?: string | null;
  readonly rota?: boolean;
  readonly tran?: string | null;
  readonly pttype?: string | null;
  readonly parttype?: string | null;
  readonly partuuid?: string | null;
  readonly fstype?: string | null;
  readonly label?: string | null;
  readonly mountpoints?: readonly (string | null)[];
  readonly children?: readonly BlockDevice[];
}

/** lsblk columns needed for a `BlockDevice`. Without NAME, lsblk prints a flat list that has no `children`. */
export const deviceColumns =
  'NAME,PATH,TYPE,SIZE,MODEL,SERIAL,VENDOR,WWN,ROTA,TRAN,PTTYPE,PARTTYPE,PARTUUID,FSTYPE,LABEL,MOUNTPOINTS';

/**
 * What the node's disks are used for: the volume group and Ceph OSDs on each physical volume, and the
 * imported ZFS pools.
 */
export interface DiskOwners {
  readonly volumeGroups: ReadonlyMap<string, string>;
  /** The keys are physical volumes, and the UUIDs of partitions that hold the database or log of an OSD. */
  readonly osds: ReadonlyMap<string, readonly number[]>;
  readonly pools: ReadonlySet<string>;
  /** Pool of each device that ZFS has open. Cache and spare devices have no label that names their pool. */
  readonly poolMembers?: ReadonlyMap<string, string>;
  /** Signatures, such as `LVM2_member`, whose owners could not be queried. */
  readonly unknown?: readonly string[];
}

export interface Disk {
  readonly path: string;
  readonly kind: 'hdd' | 'ssd' | 'nvme' | 'usb' | 'partition';
  readonly size: number;
  readonly gpt: boolean;
  readonly mounted: boolean;
  /**
   * Usage as named in the public API: `LVM`, `ZFS`, `mounted`, `partitions` or a file system type. Absent for
   * an empty disk.
   */
  readonly used?: string;
  /** Mount points, volume groups and pools that use the disk. */
  readonly usage: readonly string[];
  /** IDs of the Ceph OSDs on the disk. */
  readonly osds: readonly number[];
  readonly model?: string;
  readonly serial?: string;
  readonly vendor?: string;
  readonly wwn?: string;
  /** For example `sata`, `nvme` or `iscsi`. */
  readonly transport?: string;
  /** For a partition, the path of its disk. */
  readonly parent?: string;
}

/** Returns true if the disk is in use and therefore must not be wiped or reassigned. */
export const isBusy = (disk: Disk): boolean => disk.usage.length > 0;

/** Returns true for physical disks. Excludes loop devices, RAM disks and guest volumes. */
const isDisk = ({ path, type, size }: BlockDevice): boolean =>
  type === 'disk' && size > 0 && /^\/dev\/(?:[hsv]d|xvd|nvme|mmcblk)/.test(path);

/** Returns the disks, each followed by its partitions. */
export function disksOf(devices: readonly BlockDevice[], owners: DiskOwners): Disk[] {
  return devices.filter(isDisk).flatMap((device) => {
    const parts = (device.children ?? []).filter(({ type }) => type === 'part');
    return [describe(device, owners), ...parts.map((part) => describe(part, owners, device))];
  });
}

function describe(device: BlockDevice, owners: DiskOwners, parent?: BlockDevice): Disk {
  const usage = [...new Set(usersOf(device, owners))];
  // Wiping an extended partition would destroy the table of the logical partitions inside it.
  if (extendedTypes.includes(device.parttype ?? ''))
    usage.push(...(parent?.children ?? []).map(({ path }) => path).filter(isLogicalPartition));
  const used = useOf(device) ?? (owners.poolMembers?.has(device.path) ? 'ZFS' : undefined);
  const identity = {
    model: device.model,
    serial: device.serial,
    vendor: device.vendor,
    wwn: device.wwn,
    transport: device.tran,
  };
  const given = Object.entries(identity).flatMap(([key, value]) =>
    value?.trim() ? [[key, value.trim()]] : [],
  );
  return {
    path: device.path,
    kind: parent ? 'partition' : kindOf(device),
    size: device.size,
    gpt: (parent ?? device).pttype === 'gpt',
    mounted: mountsOf(device).length > 0,
    ...(used === undefined ? {} : { used }),
    usage,
    osds: osdsOn(device, owners),
    ...Object.fromEntries(given),
    ...(parent ? { parent: parent.path } : {}),
  };
}

/** MBR types of extended partitions. */
const extendedTypes = ['0x5', '0xf', '0x85'];

const isLogicalPartition = (path: string): boolean => Number(/(?<!\d)\d+$/.exec(path)?.[0]) > 4;

/** GPT type of the empty 8 MiB partition that ZFS adds when it is given a whole disk. */
const zfsReservedType = '6a945a3b-1dd2-11b2-99a6-080020736631';

/** Replaces partitions with their disk if that disk has no other partitions. */
export function withWholeDisks(paths: readonly string[], devices: readonly BlockDevice[]): string[] {
  const isCovered = ({ path, parttype }: BlockDevice) => paths.includes(path) || parttype === zfsReservedType;
  const widened = paths.map((path) => {
    const disk = devices.find(({ children }) => children?.some((child) => child.path === path));
    return disk?.children?.every((child) => child.type === 'part' && isCovered(child)) ? disk.path : path;
  });
  return [...new Set(widened)];
}

/**
 * Returns true if `path` is the device or one of its partitions. The kernel puts a `p` before the partition
 * number if the name of the disk ends with a digit.
 */
export function isOnDevice(path: string, device: string): boolean {
  const partitionSuffix = /\d$/.test(device) ? /^p\d+$/ : /^\d+$/;
  return path === device || (path.startsWith(device) && partitionSuffix.test(path.slice(device.length)));
}

function kindOf({ path, tran, rota }: BlockDevice): Disk['kind'] {
  if (path.startsWith('/dev/nvme')) return 'nvme';
  if (tran === 'usb') return 'usb';
  return rota ? 'hdd' : 'ssd';
}

/**
 * Returns the mount points of a device. Mounts under /run are omitted if the device has other mounts. They
 * belong to running programs and do not show what the device is for.
 */
function mountsOf(device: BlockDevice): string[] {
  const all = (device.mountpoints ?? []).filter((mountpoint) => mountpoint !== null);
  const persistent = all.filter((mountpoint) => !mountpoint.startsWith('/run/'));
  return persistent.length > 0 ? persistent : all;
}

const members: Readonly<Record<string, string>> = {
  LVM2_member: 'LVM',
  zfs_member: 'ZFS',
  linux_raid_member: 'RAID',
  crypto_LUKS: 'LUKS',
  ceph_bluestore: 'Ceph',
  swap: 'swap',
};

/** Partition type GUIDs of boot partitions. */
const partitionTypes: Readonly<Record<string, string>> = {
  'c12a7328-f81f-11d2-ba4b-00a0c93ec93b': 'EFI',
  '21686148-6449-6e6f-744e-656564454649': 'BIOS boot',
};

function useOf(device: BlockDevice): string | undefined {
  const member = members[device.fstype ?? ''];
  if (member) return member;
  if (mountsOf(device).length > 0) return 'mounted';
  const parts = device.children ?? [];
  const below = parts.map(useOf).find((use) => use !== undefined && Object.values(members).includes(use));
  return (
    below ??
    partitionTypes[device.parttype ?? ''] ??
    device.fstype ??
    (parts.length > 0 ? 'partitions' : undefined)
  );
}

const ownOsds = ({ path, partuuid }: BlockDevice, { osds }: DiskOwners): readonly number[] =>
  osds.get(path) ?? osds.get(partuuid ?? '') ?? [];

const osdsOn = (device: BlockDevice, owners: DiskOwners): number[] => [
  ...ownOsds(device, owners),
  ...(device.children ?? []).flatMap((child) => osdsOn(child, owners)),
];

/**
 * Returns what uses the device or any device stacked on it, such as mount points, volume groups and pools.
 */
function usersOf(device: BlockDevice, owners: DiskOwners): string[] {
  const { path, fstype, label, children = [] } = device;
  const own = [...mountsOf(device), ...ownOsds(device, owners).map((id) => `Ceph osd.${id}`)];
  const group = owners.volumeGroups.get(path);
  if (group !== undefined) own.push(`volume group ${group}`);
  if (fstype === 'zfs_member' && label && owners.pools.has(label)) own.push(`ZFS pool ${label}`);
  const pool = owners.poolMembers?.get(path);
  if (pool !== undefined) own.push(`ZFS pool ${pool}`);
  if (fstype && owners.unknown?.includes(fstype)) own.push(`${members[fstype]} (query failed)`);
  // The device is also in use if it has a child other than a partition, such as an open LUKS container, a RAID
  // array, a multipath device or a logical volume of a group that the filter in lvm.conf hides.
  const stacked = children
    .filter(({ type }) => type !== 'part' && (type !== 'lvm' || group === undefined))
    .map((child) => child.path);
  return [...own, ...stacked, ...children.flatMap((child) => usersOf(child, owners))];
}
