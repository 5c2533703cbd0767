/**
 * Disk images that people bring along. An image can name other files (a backing file, a data file, extents) and QEMU
 * would open them for the guest: with a crafted image a guest could read any disk of the node. Such images are refused.
 * The headers are read here and not by a tool, so that nothing acts on them before they are judged.
 */
import { type FileHandle, open } from 'node:fs/promises';
import { RyokanError } from '@ryokan/api/errors.ts';
import type { ImportableFormat } from '@ryokan/api/schema/volume-id.ts';
import { msg, type Text } from '@ryokan/api/text.ts';

/** Where an image stands in its file: all of it, or a member of an archive. */
export interface ByteRange {
  readonly offset: number;
  /** Bytes. */
  readonly size: number;
}

type Check = (image: ImageBytes) => Promise<Text | undefined>;

const noHeader = msg('import.noHeader')`the file has no valid header`;
const needsParent = msg(
  'import.parentImage',
)`it needs a parent image. Make a full copy of it first, for example with 'qemu-img convert'`;

/** By format. Formats without references to other files (raw, ova) have no check. */
const checks: Readonly<Record<string, Check>> = {
  qcow2: qcow2Problem,
  vmdk: vmdkProblem,
  vdi: vdiProblem,
  vhd: vhdProblem,
  vhdx: vhdxProblem,
};

/** Throws RyokanError 'unsupported' when the image at `path` is not a self-contained one of `format`. */
export async function demandSelfContained(path: string, format: string, range?: ByteRange): Promise<void> {
  const check = checks[format];
  if (!check) return;
  const problem = await withImageBytes(path, range, check);
  if (problem)
    throw new RyokanError(
      'unsupported',
      msg('import.noImage')`This ${format} image cannot be imported: ${problem}`,
    );
}

/** Opens the image at `path`, or in a range of it, for `work`. */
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

/** The format of an image whose name does not say it, by its first and last bytes; a raw disk has no mark of its own. */
export function imageFormatAt(path: string, range?: ByteRange): Promise<ImportableFormat> {
  return withImageBytes(path, range, async (image) => {
    const head = await image.read(0, 80);
    const isText = (text: string) => head.toString('latin1', 0, text.length) === text;
    const packed = compressions.find(({ magic }) => isText(magic));
    if (packed)
      throw new RyokanError(
        'unsupported',
        msg('import.compressed')`The disk is compressed with ${packed.name}. Decompress it first.`,
      );
    if (isText('QFI\xfb')) return 'qcow2';
    if (isText('KDMV') || isText('# Disk DescriptorFile')) return 'vmdk';
    if (isText('vhdxfile')) return 'vhdx';
    if (head.length === 80 && head.readUInt32LE(64) === vdiSignature) return 'vdi';
    const foot = await image.read(Math.max(0, image.size - sector), 8);
    return isText(vhdSignature) || foot.toString('latin1') === vhdSignature ? 'vhd' : 'raw';
  });
}

const compressions = [
  { name: 'gzip', magic: '\x1f\x8b\x08' },
  { name: 'xz', magic: '\xfd7zXZ\0' },
  { name: 'zstd', magic: '\x28\xb5\x2f\xfd' },
  { name: 'bzip2', magic: 'BZh' },
  { name: 'zip', magic: 'PK\x03\x04' },
] as const;

export class ImageBytes {
  constructor(
    private readonly file: FileHandle,
    private readonly range: ByteRange,
  ) {}

  get size(): number {
    return this.range.size;
  }

  /** Fewer bytes when the image ends before. */
  async read(position: number, length: number): Promise<Buffer> {
    const buffer = Buffer.alloc(Math.max(0, Math.min(length, this.range.size - position)));
    const { bytesRead } = await this.file.read(buffer, 0, buffer.length, this.range.offset + position);
    return buffer.subarray(0, bytesRead);
  }
}

/** Bit of incompatible_features (at 72 in version 3): the data stands in another file. */
const externalDataBit = 1n << 2n;

async function qcow2Problem(image: ImageBytes): Promise<Text | undefined> {
  const head = await image.read(0, 104);
  if (head.length < 72 || head.readUInt32BE(0) !== 0x514649fb) return noHeader;
  const version = head.readUInt32BE(4);
  if (version !== 2 && version !== 3)
    return msg('import.unknownVersion')`version ${version} of the format is not supported`;
  if (head.readBigUInt64BE(8) !== 0n)
    return msg('import.backingFile')`it needs a backing file. Merge both with 'qemu-img convert' first`;
  if (head.readUInt32BE(32) !== 0) return msg('import.encrypted')`it is encrypted`;
  if (version === 2) return undefined;
  if (head.length < 104) return msg('import.headerCutOff')`its header is cut off`;
  const stored = (head.readBigUInt64BE(72) & externalDataBit) !== 0n;
  return stored
    ? msg('import.dataFile')`its data is in another file. Merge both with 'qemu-img convert' first`
    : undefined;
}

const sector = 512;
/** Longest embedded descriptor that is looked at. */
const longestDescriptor = 64 * 1024;

/** Sparse extent header: magic, version, flags, capacity at 12, descriptor offset at 28 and size at 36, in sectors. */
async function vmdkProblem(image: ImageBytes): Promise<Text | undefined> {
  const head = await image.read(0, sector);
  if (head.toString('latin1', 0, 21).startsWith('# Disk DescriptorFile')) {
    return msg(
      'import.descriptorOnly',
    )`it is only a descriptor of other files. Merge them with 'qemu-img convert' first`;
  }
  if (head.length < sector || head.toString('latin1', 0, 4) !== 'KDMV') return noHeader;
  // QEMU reads an image of capacity 0 as a descriptor that may name any file.
  if (head.readBigUInt64LE(12) === 0n) return msg('import.noSize')`its size is 0`;
  const offset = head.readBigUInt64LE(28) * BigInt(sector);
  const length = Number(head.readBigUInt64LE(36) * BigInt(sector));
  if (offset === 0n || offset > BigInt(image.size) || length > longestDescriptor)
    return msg('import.noDescriptor')`its descriptor is missing`;
  const descriptor = (await image.read(Number(offset), length)).toString('latin1');
  if (/^[ \t]*parentFileNameHint/im.test(descriptor)) {
    return needsParent;
  }
  const type = /^[ \t]*createType[ \t]*=[ \t]*"([^"]*)"/im.exec(descriptor)?.[1];
  return type === 'monolithicSparse' || type === 'streamOptimized'
    ? undefined
    : msg(
        'import.splitImage',
      )`it is split into several files (${type ?? ''}). Merge them with 'qemu-img convert' first`;
}

const vdiSignature = 0xbeda107f;

/** VDI: signature at 64, image type at 76; 1 grows, 2 is fixed, the others rest on a parent image. */
async function vdiProblem(image: ImageBytes): Promise<Text | undefined> {
  const head = await image.read(0, 80);
  if (head.length < 80 || head.readUInt32LE(64) !== vdiSignature) return noHeader;
  const type = head.readUInt32LE(76);
  return type === 1 || type === 2 ? undefined : needsParent;
}

const vhdSignature = 'conectix';
const vhdDifferencing = 4;

/** VHD: a footer of 512 bytes at the end, with a copy at the beginning unless the disk has a fixed size; type at 60. */
async function vhdProblem(image: ImageBytes): Promise<Text | undefined> {
  const isFooter = (part: Buffer) => part.length >= 64 && part.toString('latin1', 0, 8) === vhdSignature;
  const first = await image.read(0, sector);
  const footer = isFooter(first) ? first : await image.read(Math.max(0, image.size - sector), sector);
  if (!isFooter(footer))
    return msg('import.noFooter')`it has neither a header nor a footer. Copy the file again`;
  return footer.readUInt32BE(60) === vhdDifferencing ? needsParent : undefined;
}

/** MS-VHDX 2.2.1. That it has no parent stands deep in its metadata; QEMU refuses those that have one. */
async function vhdxProblem(image: ImageBytes): Promise<Text | undefined> {
  const head = await image.read(0, 8);
  return head.toString('latin1') === 'vhdxfile' ? undefined : noHeader;
}
