/**
 * Detects a file system whose journal has not been replayed, as in the backup of a running VM. The programs that read
 * its files ignore the journal, so they miss the latest changes.
 */
import type { ServedDisk } from '../../../storage/images/nbd/server.ts';

type Disk = Pick<ServedDisk, 'size' | 'read'>;

const sectorBytes = 512;

/** Reads zeros outside the disk, because the offsets come from the guest. */
const readAt = async (disk: Disk, offset: number, length = sectorBytes): Promise<Buffer> =>
  Number.isInteger(offset) && offset >= 0 && offset + length <= disk.size
    ? disk.read(offset, length)
    : Buffer.alloc(length);

/** Supports ext3, ext4, btrfs, XFS and NTFS. */
export async function hasPendingJournal(disk: Disk): Promise<boolean> {
  const first = await readAt(disk, 0);
  if (first.toString('latin1', 0, 4) === 'XFSB') return isXfsLogDirty(disk, first);
  if (first.toString('latin1', 3, 11) === 'NTFS    ') return isNtfsLogDirty(disk, first);
  const ext = await readAt(disk, 1024);
  // s_magic, and the `needs_recovery` bit of s_feature_incompat.
  if (ext.readUInt16LE(0x38) === 0xef53) return (ext.readUInt32LE(0x60) & 0x4) !== 0;
  const btrfs = await readAt(disk, 0x1_00_00);
  // magic and log_root.
  return btrfs.toString('latin1', 0x40, 0x48) === '_BHRfS_M' && btrfs.readBigUInt64LE(0x60) !== 0n;
}

const xfsRecordMagic = 0xfeedbabe;
const xfsUnmountFlag = 0x20;
/** A log record holds at most 256 KiB and its headers. */
const maxXfsRecordSectors = 520;

/** The log is a ring whose sectors carry the number of the pass. It is clean if its last record is an unmount record. */
async function isXfsLogDirty(disk: Disk, superblock: Buffer): Promise<boolean> {
  const [blockBytes, groupBlocks] = [superblock.readUInt32BE(4), superblock.readUInt32BE(84)];
  const [logStart, groupSpan] = [Number(superblock.readBigUInt64BE(48)), 2 ** superblock.readUInt8(124)];
  const sectors = Math.floor((superblock.readUInt32BE(96) * blockBytes) / sectorBytes);
  // A start of 0 means that the log is on another device.
  if (logStart === 0 || sectors === 0 || sectors * sectorBytes > disk.size) return false;
  const offset = (Math.floor(logStart / groupSpan) * groupBlocks + (logStart % groupSpan)) * blockBytes;
  const sector = (number: number) => readAt(disk, offset + ((number + sectors) % sectors) * sectorBytes);
  const cycleOf = (bytes: Buffer) => bytes.readUInt32BE(bytes.readUInt32BE(0) === xfsRecordMagic ? 4 : 0);
  const cycle = cycleOf(await sector(0));
  if (cycle === 0) return false;
  let [last, head] = [0, sectors];
  while (head - last > 1) {
    const middle = Math.floor((last + head) / 2);
    if (cycleOf(await sector(middle)) === cycle) last = middle;
    else head = middle;
  }
  for (let number = last; number > last - maxXfsRecordSectors; number--) {
    const header = await sector(number);
    if (header.readUInt32BE(0) !== xfsRecordMagic) continue;
    const operation = await sector(number + Math.max(1, Math.ceil(header.readUInt32BE(320) / 32_768)));
    return header.readUInt32BE(40) !== 1 || (operation.readUInt8(9) & xfsUnmountFlag) === 0;
  }
  return true;
}

/** Reads the restart area of $LogFile, the third record of the MFT. */
async function isNtfsLogDirty(disk: Disk, boot: Buffer): Promise<boolean> {
  const [perCluster, perRecord] = [boot.readUInt8(13), boot.readInt8(64)];
  const clusterBytes = boot.readUInt16LE(11) * (perCluster > 128 ? 2 ** (256 - perCluster) : perCluster);
  const recordBytes = perRecord < 0 ? 2 ** -perRecord : perRecord * clusterBytes;
  const record = await readAt(disk, Number(boot.readBigUInt64LE(48)) * clusterBytes + 2 * recordBytes);
  let attribute = record.readUInt16LE(20);
  // Find $DATA, which has the type 0x80.
  while (attribute + 34 <= record.length && record.readUInt32LE(attribute) !== 0x80)
    attribute += Math.max(8, record.readUInt32LE(attribute + 4));
  if (attribute + 34 > record.length) return false;
  const run = record.subarray(attribute + record.readUInt16LE(attribute + 32));
  const [lengthBytes, startBytes] = [(run[0] ?? 0) & 15, (run[0] ?? 0) >> 4];
  if (startBytes < 1 || startBytes > 6 || run.length < 1 + lengthBytes + startBytes) return false;
  const page = await readAt(disk, run.readUIntLE(1 + lengthBytes, startBytes) * clusterBytes);
  const area = page.subarray(page.readUInt16LE(24));
  if (page.toString('latin1', 0, 4) !== 'RSTR' || area.length < 16) return false;
  // The log has a client, and the flag for a clean volume is not set.
  return area.readUInt16LE(12) !== 0xffff && (area.readUInt16LE(14) & 0x2) === 0;
}
