/** Writes a raw disk image with an MBR from file system images. It needs no loop devices or mounts. */

import { open, stat, truncate, writeFile } from 'node:fs/promises';
import { isAllZeros } from '../../storage/copy/blocks/compare.ts';

export const sectorSize = 512;
export const mebibyte = 1024 * 1024;
export const firstPartitionOffset = mebibyte;

/** The kernel identifies the second partition as `PARTUUID=<signature>-02`. */
const diskSignature = 0x52594f4b;
export const rootPartUuid = `${diskSignature.toString(16)}-02`;

export const partitionTypes = { fat: 0x0c, linux: 0x83, efi: 0xef } as const;

export interface Partition {
  readonly type: keyof typeof partitionTypes;
  /** Path of the file system image, whose size is a multiple of 1 MiB. */
  readonly image: string;
}

/**
 * The first partition is the active one. `bootCode` is the start of the disk: the first 440 bytes of the MBR and,
 * optionally, further sectors before the first partition.
 */
export async function writeMbrDisk(
  path: string,
  bootCode: Buffer,
  partitions: readonly Partition[],
): Promise<void> {
  const head = Buffer.alloc(Math.max(sectorSize, bootCode.length));
  bootCode.copy(head);
  head.fill(0, 440, sectorSize);
  head.writeUInt32LE(diskSignature, 440);
  head.writeUInt16LE(0xaa55, 510);
  await writeFile(path, '');
  let start = firstPartitionOffset;
  for (const [index, { type, image }] of partitions.entries()) {
    const { size } = await stat(image);
    const at = 446 + index * 16;
    // The CHS fields hold the out-of-range marker, so that the LBA fields apply.
    head.set([index === 0 ? 0x80 : 0, 0xfe, 0xff, 0xff, partitionTypes[type], 0xfe, 0xff, 0xff], at);
    head.writeUInt32LE(start / sectorSize, at + 8);
    head.writeUInt32LE(size / sectorSize, at + 12);
    await copyInto(image, path, start);
    start += size;
  }
  await writeFile(path, head, { flag: 'r+' });
  await truncate(path, start);
}

/** Copies `source` into `target` at `offset`. Zero blocks are skipped to keep the target sparse. */
async function copyInto(source: string, target: string, offset: number): Promise<void> {
  await using from = await open(source, 'r');
  await using to = await open(target, 'r+');
  const block = Buffer.alloc(mebibyte);
  for (let position = 0; ;) {
    const { bytesRead } = await from.read(block, 0, block.length, position);
    if (bytesRead === 0) return;
    const part = block.subarray(0, bytesRead);
    if (!isAllZeros(part)) await to.write(part, 0, bytesRead, offset + position);
    position += bytesRead;
  }
}
