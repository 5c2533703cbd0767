/** Finds the disks of the machine and their contents, without writing to them. */
import { open } from 'node:fs/promises';
import { basename } from 'node:path';
import { run } from '@ryokan/server/host/process/exec.ts';
import { type BlockDevice, deviceColumns } from '@ryokan/server/storage/hardware/disks/disk.ts';
import { type Disk, type DiskContent, installedPartitionName } from './inventory.ts';
import type { UdevDatabase } from './udev.ts';

export interface Device extends BlockDevice {
  readonly ro?: boolean;
  readonly 'log-sec'?: number;
  readonly partlabel?: string | null;
  readonly partuuid?: string | null;
  readonly children?: readonly Device[];
}

/** Maps the paths of disks and partitions to what was found on the devices themselves. */
export type Signatures = ReadonlyMap<string, readonly DiskContent[]>;

const partitionTables = ['gpt', 'PMBR', 'dos'];

/** Excludes optical drives, RAM disks, ZFS volumes and the boot areas of eMMC. */
const isDisk = ({ path, type, size }: Device): boolean =>
  type === 'disk' && size > 0 && /^\/dev\/(?:(?:[hsv]d|xvd)[a-z]+|nvme\d+n\d+|mmcblk\d+)$/.test(path);
const partitionsOf = ({ children = [] }: Device): Device[] => children.filter(({ type }) => type === 'part');
const withDescendants = (device: Device): Device[] => [
  device,
  ...(device.children ?? []).flatMap(withDescendants),
];
/** A volume group on an assembled md array is visible only on the array. */
const arraysOn = (disk: Device): Device[] =>
  withDescendants(disk).filter(({ type }) => type.startsWith('raid'));

export async function probeDisks(udev: UdevDatabase): Promise<Disk[]> {
  const columns = `${deviceColumns},RO,LOG-SEC,PARTLABEL,PARTUUID`;
  const { stdout } = await run('lsblk', ['--json', '--bytes', '--output', columns], { timeout: 60_000 });
  const disks = (JSON.parse(stdout) as { blockdevices: Device[] }).blockdevices.filter(isDisk);
  const paths = disks
    .flatMap((disk) => [disk, ...partitionsOf(disk), ...arraysOn(disk)])
    .map(({ path }) => path);
  const signatures = new Map(
    await Promise.all(paths.map(async (path) => [path, await readContents(path)] as const)),
  );
  return disks.map((disk) => toDisk(disk, signatures, udev));
}

/** Reads the device itself, because udev reports nothing if a device has conflicting signatures. */
export async function readContents(path: string): Promise<DiskContent[]> {
  try {
    const start = await readStart(path);
    const options = ['--no-act', '--json', '--output', 'TYPE,LABEL', path];
    const { stdout } = await run('wipefs', options, { timeout: 60_000 });
    const { signatures = [] } = JSON.parse(stdout || '{}') as {
      signatures?: { type: string; label: string | null }[];
    };
    if (signatures.length === 0) return isZero(start) ? [] : [{ type: 'data' }];
    // ZFS repeats its signature many times.
    const distinct = [...new Map(signatures.map((found) => [found.type, found])).values()];
    const contents = distinct
      .filter(({ type }) => !partitionTables.includes(type))
      .map(({ type, label }) => ({
        type,
        name: type === 'LVM2_member' ? volumeGroupIn(start) : label || undefined,
      }));
    if (contents.length === 0) return isBlankTable(start) ? [] : [{ type: 'data' }];
    const dataOffset = contents.some(({ type }) => type === 'linux_raid_member') && arrayDataOffset(start);
    const group = dataOffset && volumeGroupIn(await readStart(path, dataOffset));
    return group ? [...contents, { type: 'LVM2_member', name: group }] : contents;
  } catch {
    return [{ type: 'unreadable' }];
  }
}

const isZero = (bytes: Buffer): boolean => bytes.equals(Buffer.alloc(bytes.length));

/**
 * Checks that a partition table has no entries and no data follows it. The kernel shows no partitions for a GPT that
 * is damaged or was written for another sector size, as in some USB enclosures, but the data is still there.
 */
function isBlankTable(start: Buffer): boolean {
  const header = [512, 4096].find((offset) => start.toString('latin1', offset, offset + 8) === 'EFI PART');
  if (header !== undefined) return isZero(start.subarray(header + 512));
  return isZero(start.subarray(446, 510)) && isZero(start.subarray(512));
}

/**
 * Returns where the data of an md member with metadata 1.1 or 1.2 begins. The live system assembles no arrays, but the
 * node will, and cannot boot if one has a volume group of its own name. The layout is in Linux's raid/md_p.h.
 */
function arrayDataOffset(start: Buffer): number | undefined {
  const superblock = [0, 4096].find((offset) => start.readUInt32LE(offset) === 0xa92b4efc);
  return superblock === undefined ? undefined : Number(start.readBigUInt64LE(superblock + 128)) * 512;
}

async function readStart(path: string, position = 0): Promise<Buffer> {
  const file = await open(path, 'r');
  try {
    const { buffer, bytesRead } = await file.read({ buffer: Buffer.alloc(4 * 1024 * 1024), position });
    return buffer.subarray(0, bytesRead);
  } finally {
    await file.close();
  }
}

/**
 * Returns the name of the volume group from the start of a physical volume. `pvs` would need the device to be
 * visible to LVM, and would confuse two groups of the same name. The layout is in LVM's format_text/layout.h.
 */
function volumeGroupIn(start: Buffer): string | undefined {
  const header = start.indexOf(' LVM2 x[5A%r0N*>', 0, 'latin1') - 4;
  if (header < 0) return undefined;
  const text = header + Number(start.readBigUInt64LE(header + 40));
  return /^([\w+.-]+) \{/.exec(start.toString('latin1', text, text + 256))?.[1];
}

export function toDisk(device: Device, signatures: Signatures, udev: UdevDatabase): Disk {
  const contentsOf = (part: Device): DiskContent[] => {
    const found = signatures.get(part.path) ?? [{ type: 'unreadable' }];
    // A partition table counts as unknown data only if the kernel has found no partitions in it.
    const isPartitioned = part === device && partitionsOf(device).length > 0;
    const isBare = part.type === 'part' && found.every(({ type }) => type === 'data');
    const known = isPartitioned ? found.filter(({ type }) => type !== 'data') : found;
    return (isBare ? [{ type: 'partition' }] : known).map((content) => ({
      ...content,
      sizeBytes: part.size,
    }));
  };
  const contents = [device, ...partitionsOf(device), ...arraysOn(device)].flatMap(contentsOf);
  const installed = partitionsOf(device).find(({ partlabel }) => partlabel === installedPartitionName);
  const name = basename(device.path);
  return {
    name,
    sizeBytes: device.size,
    sectorBytes: device['log-sec'],
    model: device.model?.trim() || undefined,
    serial: device.serial?.trim() || undefined,
    udev: udev.get(`block/${name}`) ?? {},
    contents,
    unavailable: whyUnavailable(device, contents),
    installation: installed && (installed.partuuid ?? installed.path),
  };
}

function whyUnavailable(device: Device, contents: readonly DiskContent[]): Disk['unavailable'] {
  const mounts = withDescendants(device)
    .flatMap(({ mountpoints = [] }) => mountpoints)
    .filter((mount) => mount !== null);
  // The labels also identify a medium that is not mounted, as after booting with `toram`.
  const hasInstaller = contents.some(
    ({ type, name = '' }) =>
      (type === 'iso9660' && /ryokan/i.test(name)) || ['vtoyefi', 'proxmox-ais'].includes(name.toLowerCase()),
  );
  if (hasInstaller || mounts.some((mount) => /^\/run\/(?:live\/|ryokan-answer-)/.test(mount)))
    return 'medium';
  if (device.ro) return 'read-only';
  return mounts.length > 0 ? 'mounted' : undefined;
}
