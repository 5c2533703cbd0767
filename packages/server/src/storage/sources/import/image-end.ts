/**
 * Detects truncated images by computing the expected file size from their own tables. QEMU reads past the end
 * of a file as zeros, so a truncated image would otherwise be imported as if it were complete. Runs in the
 * parser process because the tables are untrusted.
 *
 * The layouts are taken from docs/interop/qcow2.txt (QEMU), Virtual Disk Format 1.1 (VMware), VDICore.h
 * (VirtualBox), the Virtual Hard Disk Image Format Specification and MS-VHDX (Microsoft), and UEFI
 * specification 5.3 (GPT).
 */
import type { ImportableFormat } from '@ryokan/api/schema/volume-id.ts';
import type { ImageBytes } from '../../images/untrusted-image.ts';

/**
 * Returns the expected size in bytes if the file is shorter than that. Returns undefined if the image is
 * complete or has no tables to check.
 */
export async function detectTruncation(
  image: ImageBytes,
  format: ImportableFormat,
): Promise<number | undefined> {
  const end = await readers[format](image);
  return end > image.size ? end : undefined;
}

const readers: Readonly<Record<ImportableFormat, (image: ImageBytes) => Promise<number>>> = {
  qcow2: qcow2End,
  vmdk: vmdkEnd,
  vdi: vdiEnd,
  vhd: vhdEnd,
  vhdx: vhdxEnd,
  raw: rawEnd,
};

const sector = 512;
const mebibyte = 1024 ** 2;
/** Number of bytes to read from a table at a time. */
const tableBatchBytes = 4 * mebibyte;

/** Reads a table in batches and passes each batch of entries to `use`. Stops at the end of the file. */
async function readTable(
  image: ImageBytes,
  { offset, length }: { readonly offset: number; readonly length: number },
  use: (part: Buffer) => void,
): Promise<void> {
  for (let done = 0; done < length; done += tableBatchBytes) {
    const part = await image.read(offset + done, Math.min(tableBatchBytes, length - done));
    use(part.subarray(0, part.length - (part.length % 8)));
    if (part.length < Math.min(tableBatchBytes, length - done)) return;
  }
}

/** Extracts the offset from bits 9 to 55 of a table entry. The other bits are flags. */
function qcow2Offset(table: Buffer, at: number): number {
  const low = table.readUInt32BE(at + 4);
  return (table.readUInt32BE(at) & 0x00ffffff) * 2 ** 32 + low - (low % sector);
}

/**
 * The last cluster may be partial, so a cluster counts as missing only if it starts past the end of the file.
 */
async function qcow2End(image: ImageBytes): Promise<number> {
  const head = await image.read(0, 104);
  if (head.length < 72) return 0;
  const bits = head.readUInt32BE(20);
  if (bits < 9 || bits > 21) return 0;
  const cluster = 2 ** bits;
  const hasSubclusters = head.length >= 80 && (head.readUInt32BE(76) & 0x10) !== 0;
  let last = 0;
  const needs = (offset: number) => {
    if (offset >= image.size && offset + cluster > last) last = offset + cluster;
  };
  const first = { offset: Number(head.readBigUInt64BE(40)), length: head.readUInt32BE(36) * 8 };
  needs(first.offset);
  const tables = new Set<number>();
  await readTable(image, first, (part) => {
    for (let at = 0; at < part.length; at += 8) tables.add(qcow2Offset(part, at));
  });
  tables.delete(0);
  const step = hasSubclusters ? 16 : 8;
  for (const offset of tables) {
    needs(offset);
    if (offset >= image.size) continue;
    await readTable(image, { offset, length: cluster }, (part) => {
      for (let at = 0; at + step <= part.length; at += step) {
        const isCompressed = (part.readUInt32BE(at) & 0x40000000) !== 0;
        needs(isCompressed ? compressedOffset(part, at, bits) : qcow2Offset(part, at));
      }
    });
  }
  return last;
}

/**
 * Extracts the byte offset of a compressed cluster from the lowest (70 - `clusterBits`) bits. The bits above
 * them hold the length.
 */
function compressedOffset(table: Buffer, at: number, clusterBits: number): number {
  const bits = 62 - (clusterBits - 8);
  return Number(table.readBigUInt64BE(at) & ((1n << BigInt(bits)) - 1n));
}

const grainDirectoryAtEnd = 2n ** 64n - 1n;
/** Size of the footer plus the end-of-stream marker that follows it. */
const vmdkFooter = 2 * sector;
const maxGrainTables = 2 ** 24;

async function vmdkEnd(image: ImageBytes): Promise<number> {
  let head = await image.read(0, sector);
  if (head.length < sector) return sector;
  if (head.readBigUInt64LE(56) === grainDirectoryAtEnd) {
    head = await image.read(Math.max(0, image.size - vmdkFooter), sector);
    // A stream-optimized image keeps its real header in the footer. Without the footer, the amount of missing
    // data is unknown.
    if (head.toString('latin1', 0, 4) !== 'KDMV') return image.size + 1;
  }
  const isCompressed = (head.readUInt32LE(8) & 0x10000) !== 0;
  const grain = Number(head.readBigUInt64LE(20));
  const perTable = head.readUInt32LE(44);
  if (grain === 0 || perTable === 0 || perTable > 512 * 1024) return 0;
  const tables = Math.min(maxGrainTables, Math.ceil(Number(head.readBigUInt64LE(12)) / (grain * perTable)));
  let last = 0;
  const needs = (offset: number, length: number) => {
    last = Math.max(last, offset * sector + length);
  };
  const starts = new Set<number>();
  const directory = { offset: Number(head.readBigUInt64LE(56)) * sector, length: tables * 4 };
  needs(directory.offset / sector, directory.length);
  await readTable(image, { ...directory, length: Math.ceil(directory.length / 8) * 8 }, (part) => {
    for (let at = 0; at < part.length && starts.size < tables; at += 4) starts.add(part.readUInt32LE(at));
  });
  starts.delete(0);
  for (const start of starts) {
    needs(start, perTable * 4);
    await readTable(image, { offset: start * sector, length: perTable * 4 }, (part) => {
      for (let at = 0; at < part.length; at += 4) {
        const position = part.readUInt32LE(at);
        // An entry of 1 marks an all-zero grain.
        if (position > 1) needs(position, isCompressed ? 1 : grain * sector);
      }
    });
  }
  return last;
}

async function vdiEnd(image: ImageBytes): Promise<number> {
  const head = await image.read(0, sector);
  if (head.length < sector) return sector;
  const [block, blocks, allocated] = [376, 384, 388].map((at) => head.readUInt32LE(at)) as [
    number,
    number,
    number,
  ];
  if (allocated === 0) return head.readUInt32LE(344);
  // The last block of the disk may be only partly written.
  const beyond = Math.max(0, blocks * block - Number(head.readBigUInt64LE(368)));
  return head.readUInt32LE(344) + allocated * block - Math.min(beyond, block);
}

const vhdDynamic = 3;

/**
 * Checks dynamic VHDs only. A fixed VHD has its footer only at the end, so it cannot be recognized once
 * truncated.
 */
async function vhdEnd(image: ImageBytes): Promise<number> {
  const head = await image.read(0, sector);
  if (head.toString('latin1', 0, 8) !== 'conectix' || head.readUInt32BE(60) !== vhdDynamic) return 0;
  const dynamic = await image.read(Number(head.readBigUInt64BE(16)), 1024);
  if (dynamic.length < 36) return Number(head.readBigUInt64BE(16)) + 1024;
  const block = dynamic.readUInt32BE(32);
  const bitmap = Math.ceil(block / sector / 8 / sector) * sector;
  const entries = dynamic.readUInt32BE(28);
  const table = { offset: Number(dynamic.readBigUInt64BE(16)), length: Math.ceil(entries / 2) * 8 };
  let last = table.offset + entries * 4;
  let index = 0;
  await readTable(image, table, (part) => {
    for (let at = 0; at < part.length && index < entries; at += 4, index++) {
      const position = part.readUInt32BE(at);
      if (position !== 0xffffffff) last = Math.max(last, position * sector + bitmap + block);
    }
  });
  return last;
}

const regionTable = 192 * 1024;
/** GUIDs in on-disk byte order, with the first three groups little-endian. */
const vhdxBlocks = '6677c22d23f600429d64115e9bfd4a08';
const vhdxMetadata = '06a27c8b90479a4bb8fe575f050f886e';
const vhdxParameters = '3767a1ca36fa434db3b633f0aa44e76b';
/** State of a block that is fully present in the file. */
const fullyPresent = 6;

async function vhdxEnd(image: ImageBytes): Promise<number> {
  const regions = tableEntries(await image.read(regionTable, 64 * 1024), 8, 16);
  const blocks = regions.get(vhdxBlocks);
  const metadata = regions.get(vhdxMetadata);
  if (!blocks || !metadata) return regionTable + 64 * 1024;
  const position = Number(metadata.readBigUInt64LE(16));
  const items = await image.read(position, 64 * 1024);
  const parameters = tableEntries(items, 10, 32).get(vhdxParameters);
  if (!parameters) return position + mebibyte;
  const block = (await image.read(position + parameters.readUInt32LE(16), 4)).readUInt32LE(0);
  const table = { offset: Number(blocks.readBigUInt64LE(16)), length: blocks.readUInt32LE(24) };
  let last = table.offset + table.length;
  await readTable(image, table, (part) => {
    for (let at = 0; at < part.length; at += 8) {
      if ((part.readUInt32LE(at) & 7) !== fullyPresent) continue;
      const megabytes = part.readUInt32LE(at + 4) * 2 ** 12 + (part.readUInt32LE(at) >>> 20);
      last = Math.max(last, megabytes * mebibyte + block);
    }
  });
  return last;
}

/**
 * Returns the 32-byte entries of a table, keyed by their leading GUID. `count` is the byte offset of the
 * field that holds the number of entries.
 */
function tableEntries(table: Buffer, count: number, start: number): Map<string, Buffer> {
  const entries = new Map<string, Buffer>();
  if (table.length < start) return entries;
  const number = Math.min(table.readUInt16LE(count), 2047);
  for (let at = start; at + 32 <= table.length && entries.size < number; at += 32) {
    entries.set(table.toString('hex', at, at + 16), table.subarray(at, at + 32));
  }
  return entries;
}

/**
 * Derives the size of a raw disk from its partition table. With GPT, the backup header is in the last sector.
 */
async function rawEnd(image: ImageBytes): Promise<number> {
  for (const size of [sector, 4096]) {
    const head = await image.read(size, 92);
    if (head.length < 92 || head.toString('latin1', 0, 8) !== 'EFI PART') continue;
    const end = (Number(head.readBigUInt64LE(32)) + 1) * size;
    return Number.isSafeInteger(end) ? end : 0;
  }
  const isDisc = (await image.read(32769, 5)).toString('latin1') === 'CD001';
  return isDisc ? 0 : partitionsEnd(await image.read(0, sector));
}

const protective = 0xee;

/**
 * Returns the end of the last MBR partition. Ignores file system boot sectors, which have the same signature
 * but contain code in place of the partition table.
 */
function partitionsEnd(boot: Buffer): number {
  if (boot.length < sector || boot.readUInt16LE(510) !== 0xaa55) return 0;
  if (/^(?:.{3}NTFS|.{54}FAT1|.{82}FAT32)/s.test(boot.toString('latin1'))) return 0;
  const entries = [446, 462, 478, 494].map((at) => boot.subarray(at, at + 16));
  if (entries.some((entry) => ((entry[0] ?? 0) & 0x7f) !== 0)) return 0;
  const ends = entries
    .filter((entry) => entry[4] !== 0 && entry[4] !== protective)
    .map((entry) => (entry.readUInt32LE(8) + entry.readUInt32LE(12)) * sector);
  return Math.max(0, ...ends);
}
