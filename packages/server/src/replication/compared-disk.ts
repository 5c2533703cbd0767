/** Two copies of a disk on two nodes are compared by the digests of their parts, so that only what differs is sent. */

import { sha256OnThread } from '../host/native/sha256.ts';
import { longestRange, type NbdClient } from '../storage/nbd/client.ts';
import { longestRecord } from './increment.ts';

export const digestSize = 32;
/** Parts that are read and digested at the same time. */
const ahead = 4;

export interface DiskPart {
  readonly offset: number;
  readonly length: number;
  readonly digest: Buffer;
  /** Absent: zeros. */
  readonly data?: Buffer;
}

export type ReadDisk = Pick<NbdClient, 'size' | 'extents' | 'read'>;

/** A disk as if it had this size (bytes): without its end, or with zeros behind it. */
export function withSize(disk: ReadDisk, size: number): ReadDisk {
  if (disk.size === size) return disk;
  return {
    size,
    extents: async (offset, length) =>
      offset < disk.size
        ? disk.extents(offset, Math.min(length, disk.size - offset))
        : [{ length, zero: true }],
    async read(offset, target) {
      const present = Math.max(0, Math.min(target.length, disk.size - offset));
      if (present > 0) await disk.read(offset, target.subarray(0, present));
      target.fill(0, present);
    },
  };
}

/** The whole disk, part by part. */
export async function* digestedParts(disk: ReadDisk, signal: AbortSignal): AsyncGenerator<DiskPart> {
  const parts: Promise<DiskPart>[] = [];
  const hasData = await partsWithData(disk);
  for (const [index, isData] of hasData.entries()) {
    signal.throwIfAborted();
    const offset = index * longestRecord;
    const part = partOf(disk, offset, Math.min(longestRecord, disk.size - offset), isData === 1);
    // Looked at when its turn comes.
    part.catch(() => {});
    parts.push(part);
    if (parts.length >= ahead) yield (await parts.shift()) as DiskPart;
  }
  for (const part of parts) yield await part;
}

async function partOf(
  disk: Pick<NbdClient, 'read'>,
  offset: number,
  length: number,
  isData: boolean,
): Promise<DiskPart> {
  if (!isData) return { offset, length, digest: await digestOfZeros(length) };
  const data = Buffer.allocUnsafe(length);
  await disk.read(offset, data);
  return { offset, length, digest: await sha256OnThread(data), data };
}

const zeros = new Map<number, Promise<Buffer>>();

function digestOfZeros(length: number): Promise<Buffer> {
  const known = zeros.get(length) ?? sha256OnThread(Buffer.alloc(length));
  zeros.set(length, known);
  return known;
}

/** 1 for each part that is not known to be zeros. */
async function partsWithData(disk: ReadDisk): Promise<Uint8Array> {
  const parts = new Uint8Array(Math.ceil(disk.size / longestRecord));
  for (let offset = 0; offset < disk.size; ) {
    for (const { length, zero } of await disk.extents(offset, Math.min(longestRange, disk.size - offset))) {
      const end = Math.min(disk.size, offset + length);
      if (!zero) parts.fill(1, Math.floor(offset / longestRecord), Math.ceil(end / longestRecord));
      offset = end;
    }
  }
  return parts;
}
