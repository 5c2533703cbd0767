/**
 * Finds the partitions and logical volumes on a disk. The guest controls this data, so every number is
 * checked against the disk size.
 */
import type { ServedDisk } from '../../../storage/images/nbd/server.ts';
import { logicalVolumes } from './lvm.ts';
import { SlicedDisk } from './sliced-disk.ts';

export interface DiskPart {
  /** Partition number such as `1`, logical volume such as `vg0-root`, or `disk` for an unpartitioned disk. */
  readonly name: string;
  /** Undefined for a truncated partition, and for a logical volume that cannot be read, such as a thin volume. */
  readonly disk: ServedDisk | undefined;
  /** True for a partition that extends past the end of the disk. */
  readonly isTruncated?: boolean;
}

const sector = 512;
const maxPartitions = 128;
const extended: ReadonlySet<number> = new Set([0x05, 0x0f, 0x85]);
const gptProtectiveType = 0xee;

/** Returns the partitions and logical volumes in partition table order. */
export async function partsOf(disk: ServedDisk): Promise<DiskPart[]> {
  const table = await partitionsOf(disk);
  // The boot code of an unpartitioned disk can look like a table of partitions that do not fit.
  const parts = table.some((part) => part.disk) ? table : [{ name: 'disk', disk }, ...table];
  const found = new Map<string, DiskPart>();
  for (const part of parts) {
    const volumes = (part.disk && (await logicalVolumes(part.disk).catch(() => undefined))) ?? [];
    if (volumes.length === 0) found.set(part.name, part);
    // Every physical volume of a group describes all of its logical volumes.
    for (const { name, slices } of volumes)
      if (!found.get(name)?.disk)
        found.set(name, { name, disk: slices && part.disk && new SlicedDisk(part.disk, slices) });
  }
  return [...found.values()];
}

async function partitionsOf(disk: ServedDisk): Promise<DiskPart[]> {
  if (disk.size < 2 * sector) return [];
  const first = await disk.read(0, sector);
  if (first.readUInt16LE(510) !== 0xaa55 || isFileSystem(first)) return [];
  const entries = entriesIn(first);
  if (entries.some(({ type }) => type === gptProtectiveType)) return gptPartitions(disk);
  const parts: DiskPart[] = [];
  for (const [index, { type, start, count }] of entries.entries()) {
    if (extended.has(type)) parts.push(...(await logicalPartitions(disk, start)));
    else add(disk, parts, String(index + 1), start, count);
  }
  return parts;
}

/** Detects FAT and NTFS boot sectors, which end in the same signature as an MBR. */
const isFileSystem = (first: Buffer): boolean =>
  /^(?:NTFS {4}|MSDOS|mkfs\.fat|EXFAT {3})/.test(first.toString('latin1', 3, 11)) ||
  /^FAT/.test(first.toString('latin1', 54, 57)) ||
  /^FAT32/.test(first.toString('latin1', 82, 87));

const entriesIn = (table: Buffer) =>
  [0, 1, 2, 3].map((index) => {
    const place = 446 + index * 16;
    return {
      type: table.readUInt8(place + 4),
      start: table.readUInt32LE(place + 8),
      count: table.readUInt32LE(place + 12),
    };
  });

function add(disk: ServedDisk, parts: DiskPart[], name: string, start: number, count: number): void {
  const [offset, length] = [start * sector, count * sector];
  if (start === 0 || count === 0 || parts.length >= maxPartitions) return;
  if (offset + length > disk.size) parts.push({ name, disk: undefined, isTruncated: true });
  else parts.push({ name, disk: new SlicedDisk(disk, [{ offset, length }]) });
}

/**
 * Follows the chain of extended boot records. Each record describes one partition and points to the next
 * record.
 */
async function logicalPartitions(disk: ServedDisk, begin: number): Promise<DiskPart[]> {
  const parts: DiskPart[] = [];
  let table = begin;
  for (let number = 5; number < 5 + maxPartitions && (table + 1) * sector <= disk.size; number++) {
    const data = await disk.read(table * sector, sector);
    if (data.readUInt16LE(510) !== 0xaa55) break;
    const [own, next] = entriesIn(data);
    if (own) add(disk, parts, String(number), table + own.start, own.count);
    if (!next || next.start === 0) break;
    table = begin + next.start;
  }
  return parts;
}

async function gptPartitions(disk: ServedDisk): Promise<DiskPart[]> {
  const header = await disk.read(sector, sector);
  if (header.toString('latin1', 0, 8) !== 'EFI PART') return [];
  const [place, count, size] = [
    Number(header.readBigUInt64LE(72)) * sector,
    Math.min(maxPartitions, header.readUInt32LE(80)),
    header.readUInt32LE(84),
  ];
  if (size < 128 || size > 4096 || place + count * size > disk.size) return [];
  const table = await disk.read(place, count * size);
  const parts: DiskPart[] = [];
  for (let index = 0; index < count; index++) {
    const entry = table.subarray(index * size, (index + 1) * size);
    if (entry.subarray(0, 16).every((byte) => byte === 0)) continue;
    const [first, last] = [Number(entry.readBigUInt64LE(32)), Number(entry.readBigUInt64LE(40))];
    if (last >= first) add(disk, parts, String(index + 1), first, last - first + 1);
  }
  return parts;
}
