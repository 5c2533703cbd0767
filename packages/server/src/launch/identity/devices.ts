/** Finds the disks, partitions and logical volumes in the appliance, and detects their formats. */
import type { Shell } from './appliance.ts';

/** The format, and the offset and bytes of its magic number. */
const signatures = [
  ['RAID', 0x10_00, '\xfc\x4e\x2b\xa9'],
  ['lvm', 0x2_00, 'LABELONE'],
  ['xfs', 0, 'XFSB'],
  ['LUKS', 0, 'LUKS\xba\xbe'],
  ['NTFS', 3, 'NTFS    '],
  ['BitLocker', 3, '-FVE-FS-'],
  ['ext4', 0x4_38, '\x53\xef'],
  ['btrfs', 0x1_00_40, '_BHRfS_M'],
] as const;

export interface Device {
  readonly path: string;
  /** The name for the user, such as `scsi0/1` or `vg0-root`. */
  readonly place: string;
  readonly format: (typeof signatures)[number][0];
  /** The same for all devices of one file system. Only btrfs can have several. */
  readonly id: string;
}

const maxDevices = 256;

const partitionsScript = `cd /sys/block
for disk in vd*; do
  [ -e $disk ] || continue
  set -- $disk/$disk*
  [ -e $1 ] || echo $disk $(cat $disk/serial)
  for part; do [ ! -e $part ] || echo $(basename $part) $(cat $disk/serial)/$(cat $part/partition); done
done`;

/** Omits the internal devices of LVM, whose UUIDs have a suffix, and read-only volumes. */
const volumesScript = `cd /sys/block
for volume in dm-*; do
  if grep -qsx 'LVM-[^-]*' $volume/dm/uuid && grep -q 0 $volume/ro; then echo $volume $(cat $volume/dm/name); fi
done`;

/** Prints the places of the RAID metadata 0.90 and 1.0. Such a member begins like a plain file system. */
const raidScript = `size=$(blockdev --getsz $1)
for sector in $(((size & ~127) - 128)) $(((size - 16) & ~7)); do
  [ $sector -lt 0 ] || dd if=$1 bs=4 skip=$((sector * 128)) count=1 2>/dev/null
done`;

export const listPartitions = (shell: Shell): Promise<Device[]> => list(shell, partitionsScript);
export const listLogicalVolumes = (shell: Shell): Promise<Device[]> => list(shell, volumesScript);

/** Omits a device of an unknown format, such as swap space. */
async function list(shell: Shell, script: string): Promise<Device[]> {
  const devices: Device[] = [];
  const lines = [...(await shell(script)).matchAll(/^([\w-]+) ([\w+./-]{1,300})$/gm)];
  if (lines.length > maxDevices) throw new Error(`more than ${maxDevices} partitions or logical volumes`);
  for (const [, name, place = ''] of lines) {
    const path = `/dev/${name}`;
    const start = await shell('dd if=$1 bs=68k count=1 2>/dev/null', path);
    const isRaid = (await shell(raidScript, path)).includes(signatures[0][2]);
    const format = isRaid ? 'RAID' : signatures.find(([, at, magic]) => start.startsWith(magic, at))?.[0];
    if (format)
      devices.push({
        path,
        place,
        format,
        id: format === 'btrfs' ? start.slice(0x1_00_20, 0x1_00_30) : path,
      });
  }
  return devices;
}
