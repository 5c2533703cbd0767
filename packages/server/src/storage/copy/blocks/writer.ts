/** Writes blocks to a disk. Zeros are never written as data, so that they take no space on a thin storage. */
import type { NbdClient } from '../../images/nbd/client.ts';
import { differingBlocks, splitAtZeros } from './compare.ts';
import type { Block } from './ranges.ts';

export type WrittenDisk = Pick<NbdClient, 'write' | 'writeZeroes'>;

/** Skips zeros if `isZeroed` says that the disk already reads as zeros. */
export async function writeBlock(
  disk: WrittenDisk,
  { offset, length, data }: Block,
  isZeroed = false,
): Promise<void> {
  if (data) await disk.write(offset, data);
  else if (!isZeroed) await disk.writeZeroes(offset, length);
}

/** Writes the parts of `wanted` that differ from the `present` data at `offset`, and returns their size in bytes. */
export async function writeDifferences(
  disk: WrittenDisk,
  offset: number,
  present: Buffer,
  wanted: Buffer,
): Promise<number> {
  let written = 0;
  for (const run of differingBlocks(offset, present, wanted)) {
    for (const block of splitAtZeros(run.offset, run.data)) await writeBlock(disk, block);
    written += run.length;
  }
  return written;
}

/** Keeps several writes in flight. A failed write stays in the queue, so every later `drain` rejects too. */
export class WriteQueue {
  private readonly writes: Promise<unknown>[] = [];

  constructor(private readonly depth: number) {}

  add(write: Promise<unknown>): void {
    // The error is thrown when this write is awaited in order.
    write.catch(() => {});
    this.writes.push(write);
  }

  /** Resolves once another write may begin. Calls must be sequential. */
  async waitForSlot(): Promise<void> {
    while (this.writes.length >= this.depth) {
      await this.writes[0];
      void this.writes.shift();
    }
  }

  /** Waits for all the writes that have been added so far, and rejects if one has failed. */
  async drain(): Promise<void> {
    for (const result of await Promise.allSettled(this.writes))
      if (result.status === 'rejected') throw result.reason;
  }
}
