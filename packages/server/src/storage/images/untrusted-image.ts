/**
 * Validates untrusted disk images. An image can refer to other files (a backing file, a data file or
 * extents), which QEMU would open for the guest. A crafted image could thus read any disk on the node, so
 * images with such references are rejected. This module parses the headers itself, so that no tool acts on an
 * unvalidated header.
 */
import { type FileHandle, open } from 'node:fs/promises';
import { basename } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import {
  type ImportableFormat,
  importableFormat,
  type PackedFormat,
  packedFormat,
} from '@ryokan/api/schema/volume-id.ts';
import { msg, type Text } from '@ryokan/api/text.ts';

/** Location of an image within a file, either the whole file or a member of an archive. */
export interface ByteRange {
  readonly offset: number;
  /** Size in bytes. */
  readonly size: number;
}

type Check = (image: ImageBytes) => Promise<Text | undefined>;

const noHeader = msg`[import.noHeader] the file has no valid header`;
const needsParent = msg`[import.parentImage] it needs a parent image. Make a full copy of it first, for example with 'qemu-img convert'`;

/** Checks by format. Formats that cannot refer to other files (raw, ova) need none. */
const checks: Readonly<Record<string, Check>> = {
  qcow2: qcow2Problem,
  vmdk: vmdkProblem,
  vdi: vdiProblem,
  vhd: vhdProblem,
  vhdx: vhdxProblem,
};

/**
 * Throws RyokanError 'unsupported' unless the file at `path` is a self-contained image in the given format.
 */
export async function assertSelfContainedImage(
  path: string,
  format: string,
  range?: ByteRange,
): Promise<void> {
  const check = checks[format];
  if (!check) return;
  const problem = await withImageBytes(path, range, check);
  if (problem)
    throw new RyokanError(
      'unsupported',
      msg`[import.noImage] this ${format} image cannot be imported: ${problem}`,
    );
}

/** Opens the image at `path`, optionally limited to a byte range, and passes it to `work`. */
export async function withImageBytes<T>(
  path: string,
  range: ByteRange | undefined,
  work: (image: ImageBytes) => Promise<T>,
): Promise<T> {
  const file = await open(path, 'r');
  try {
    return await work(new ImageBytes(file, range ?? { offset: 0, size: (await file.stat()).size }));
  } finally {
    await file.close();
  }
}

/** Files that hold a guest's bytes as they are. The guest may have written the header of any format into them. */
export const isRawDiskName = (name: string): boolean =>
  /(?:\.raw|-flat\.vmdk|(?:^|\/)(?:vm|base)-\d+-disk-\d+)$/i.test(name);

export type DetectedFormat = ImportableFormat | PackedFormat;

/**
 * Returns the format of the image named `name`. A signature in the content overrides the extension. Without a
 * signature, the extension counts, so that a damaged qcow2 file is rejected instead of being imported as raw data.
 */
export async function imageFormatOf(name: string, path: string, range?: ByteRange): Promise<DetectedFormat> {
  if (isRawDiskName(name)) return 'raw';
  const named = importableFormat(name) ?? packedFormat(name);
  return withImageBytes<DetectedFormat>(path, range, async (image) => {
    const hasFooter = await hasVhdFooter(image);
    // A VHD of fixed size also begins with the guest's bytes.
    if (named === 'vhd' && hasFooter) return named;
    const head = (await image.read(0, sector)).toString('latin1');
    const [signed] = signatures.find(([, magic, offset]) => head.startsWith(magic, offset)) ?? [];
    const looksRaw = !basename(name).includes('.') || head.startsWith('\x55\xaa', 510);
    const format = signed ?? (hasFooter ? 'vhd' : named) ?? (looksRaw ? 'raw' : 'unsupported');
    if (format !== 'unsupported') return format;
    throw new RyokanError(
      'unsupported',
      msg`[import.unknownFormat] '${name}' is not a disk image in a supported format. Convert it with 'qemu-img convert', or if it is a raw disk, specify import-format=raw`,
    );
  });
}

async function hasVhdFooter(image: ImageBytes): Promise<boolean> {
  return (await image.read(Math.max(0, image.size - sector), 8)).toString('latin1') === vhdSignature;
}

const signatures: readonly (readonly [
  format: DetectedFormat | 'unsupported',
  magic: string,
  offset?: number,
])[] = [
  ['qcow2', 'QFI\xfb'],
  ['vmdk', 'KDMV'],
  ['vmdk', '# Disk DescriptorFile'],
  ['vhdx', 'vhdxfile'],
  ['vhd', 'conectix'],
  ['gz', '\x1f\x8b\x08'],
  ['xz', '\xfd7zXZ\0'],
  ['zst', '\x28\xb5\x2f\xfd'],
  // pzstd begins with a skippable frame.
  ['zst', '\x50\x2a\x4d\x18'],
  ['bz2', 'BZh'],
  ['zip', 'PK\x03\x04'],
  ['vdi', '\x7f\x10\xda\xbe', 64],
  ['tar', 'ustar', 257],
  // QED, Parallels (two versions), an ESXi snapshot, a VMA backup, 7z, RAR, LZ4 and lzop.
  ...[
    'QED\0',
    'WithoutFreeSpace',
    'WithouFreSpacExt',
    'COWD',
    'VMA\0',
    '7z\xbc\xaf',
    'Rar!',
    '\x04\x22\x4d\x18',
    '\x89LZO',
    // A failed download can leave a web page under the name of the image.
    '<!DOCTYPE',
    '<!doctype',
    '<html',
  ].map((magic) => ['unsupported', magic] as const),
];

export class ImageBytes {
  constructor(
    private readonly file: FileHandle,
    private readonly range: ByteRange,
  ) {}

  get size(): number {
    return this.range.size;
  }

  /** Returns fewer than `length` bytes at the end of the image. */
  async read(position: number, length: number): Promise<Buffer> {
    const buffer = Buffer.alloc(Math.max(0, Math.min(length, this.range.size - position)));
    const { bytesRead } = await this.file.read(buffer, 0, buffer.length, this.range.offset + position);
    return buffer.subarray(0, bytesRead);
  }
}

/** Bit in incompatible_features (offset 72 in version 3) that indicates an external data file. */
const externalDataBit = 1n << 2n;

async function qcow2Problem(image: ImageBytes): Promise<Text | undefined> {
  const head = await image.read(0, 104);
  if (head.length < 72 || head.readUInt32BE(0) !== 0x514649fb) return noHeader;
  const version = head.readUInt32BE(4);
  if (version !== 2 && version !== 3)
    return msg`[import.unknownVersion] version ${version} of the format is not supported`;
  if (head.readBigUInt64BE(8) !== 0n)
    return msg`[import.backingFile] it needs a backing file. Merge both with 'qemu-img convert' first`;
  if (head.readUInt32BE(32) !== 0) return msg`[import.encrypted] it is encrypted`;
  if (version === 2) return undefined;
  if (head.length < 104) return msg`[import.headerCutOff] its header is cut off`;
  const hasExternalData = (head.readBigUInt64BE(72) & externalDataBit) !== 0n;
  return hasExternalData
    ? msg`[import.dataFile] its data is in another file. Merge both with 'qemu-img convert' first`
    : undefined;
}

const sector = 512;
/** Maximum size of an embedded VMDK descriptor. */
const maxDescriptorBytes = 64 * 1024;

/**
 * The sparse extent header starts with magic, version and flags. The capacity is at offset 12, the descriptor
 * offset at 28 and the descriptor size at 36, all in sectors.
 */
async function vmdkProblem(image: ImageBytes): Promise<Text | undefined> {
  const head = await image.read(0, sector);
  if (head.toString('latin1', 0, 21).startsWith('# Disk DescriptorFile')) {
    return msg`[import.descriptorOnly] it is only a descriptor of other files. Import the file that ends in -flat.vmdk, or if the disk has snapshots or several parts, merge them with 'qemu-img convert' first`;
  }
  if (head.length < sector || head.toString('latin1', 0, 4) !== 'KDMV') return noHeader;
  // QEMU treats an image with capacity 0 as a descriptor, which could refer to any file.
  if (head.readBigUInt64LE(12) === 0n) return msg`[import.noSize] its size is 0`;
  const offset = head.readBigUInt64LE(28) * BigInt(sector);
  const length = Number(head.readBigUInt64LE(36) * BigInt(sector));
  if (offset === 0n || offset > BigInt(image.size) || length > maxDescriptorBytes)
    return msg`[import.noDescriptor] its descriptor is missing`;
  const descriptor = (await image.read(Number(offset), length)).toString('latin1');
  if (/^[ \t]*parentFileNameHint/im.test(descriptor)) {
    return needsParent;
  }
  const type = /^[ \t]*createType[ \t]*=[ \t]*"([^"]*)"/im.exec(descriptor)?.[1];
  return type === 'monolithicSparse' || type === 'streamOptimized'
    ? undefined
    : msg`[import.splitImage] it is split into several files (${type ?? ''}). Merge them with 'qemu-img convert' first`;
}

const vdiSignature = 0xbeda107f;

/**
 * A VDI header has its signature at offset 64 and the image type at 76. Type 1 is dynamic, type 2 is fixed,
 * and all others depend on a parent image.
 */
async function vdiProblem(image: ImageBytes): Promise<Text | undefined> {
  const head = await image.read(0, 80);
  if (head.length < 80 || head.readUInt32LE(64) !== vdiSignature) return noHeader;
  const type = head.readUInt32LE(76);
  return type === 1 || type === 2 ? undefined : needsParent;
}

const vhdSignature = 'conectix';
const vhdDifferencing = 4;

/**
 * A VHD file ends with a 512-byte footer, which has the disk type at offset 60. Unless the disk has a fixed
 * size, the file also starts with a copy of the footer.
 */
async function vhdProblem(image: ImageBytes): Promise<Text | undefined> {
  const isFooter = (part: Buffer) => part.length >= 64 && part.toString('latin1', 0, 8) === vhdSignature;
  const first = await image.read(0, sector);
  const footer = isFooter(first) ? first : await image.read(Math.max(0, image.size - sector), sector);
  if (!isFooter(footer))
    return msg`[import.noFooter] it has neither a header nor a footer. Copy the file again`;
  return footer.readUInt32BE(60) === vhdDifferencing ? needsParent : undefined;
}

/**
 * Checks only the signature (MS-VHDX 2.2.1). A parent reference is buried in the metadata, and QEMU rejects
 * images that have one.
 */
async function vhdxProblem(image: ImageBytes): Promise<Text | undefined> {
  const head = await image.read(0, 8);
  return head.toString('latin1') === 'vhdxfile' ? undefined : noHeader;
}
