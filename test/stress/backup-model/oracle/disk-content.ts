/** Describes a VM disk by its size and its blocks. Blocks of zeros are omitted. */
import type { Content } from '../model.ts';
import { hashOf } from './tools.ts';

export const blockSize = 4096;

export const emptyDisk = (size: number): Content => new Map([['size', String(size)]]);

export const sizeOf = (disk: Content): number => Number(disk.get('size'));

export const resized = (disk: Content, size: number): Content => new Map([...disk, ...emptyDisk(size)]);

/** Returns the disk after `count` blocks have been filled with one byte. */
export function filled(disk: Content, first: number, count: number, byte: number): Content {
  const result = new Map(disk);
  for (let block = first; block < first + count; block++) {
    if (byte === 0) result.delete(`block ${block}`);
    else result.set(`block ${block}`, `all ${byte}`);
  }
  return result;
}

export function diskContent(image: Buffer): Content {
  const content = new Map(emptyDisk(image.length));
  for (let offset = 0; offset < image.length; offset += blockSize) {
    const block = image.subarray(offset, offset + blockSize);
    const isUniform = block.compare(block, 1, block.length, 0, block.length - 1) === 0;
    if (isUniform && block[0] === 0) continue;
    content.set(`block ${offset / blockSize}`, isUniform ? `all ${block[0]}` : hashOf(block));
  }
  return content;
}
