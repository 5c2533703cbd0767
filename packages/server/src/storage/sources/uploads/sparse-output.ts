/** Writes unpacked data, whose size is not known in advance, without filling the file system. */

import { type FileHandle, open, statfs } from 'node:fs/promises';
import { dirname } from 'node:path';
import { readableSize } from '@ryokan/api/display/readable-size.ts';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { splitAtZeros } from '../../copy/blocks/compare.ts';
import type { MakeRoomIn } from '../../core/space-reservations.ts';

/** Other writers use the same file system, so its free space is checked again after this many bytes. */
const checkIntervalBytes = 16 * 1024 ** 2;

/** Returns the free bytes at `path`, less a margin for the node and its guests of 2%, at most 1 GiB. */
export async function usableBytes(path: string): Promise<number> {
  const { bavail, blocks, bsize } = await statfs(path);
  return Math.max(0, bavail * bsize - Math.min(1024 ** 3, (blocks * bsize) / 50));
}

/** A new file in which runs of zeros become holes. */
export class SparseOutput {
  /** Length so far in bytes, including the holes. */
  size = 0;
  private written = 0;
  private allowed = 0;

  private constructor(
    private readonly file: FileHandle,
    private readonly path: string,
    private readonly maxBytes: number,
    private readonly makeRoomIn: MakeRoomIn | undefined,
  ) {}

  static async create(
    path: string,
    maxBytes = Number.POSITIVE_INFINITY,
    makeRoomIn?: MakeRoomIn,
  ): Promise<SparseOutput> {
    return new SparseOutput(await open(path, 'wx', 0o600), path, maxBytes, makeRoomIn);
  }

  /** Rejects with 'no-space' if the data exceeds `maxBytes` or the usable space. */
  async append(bytes: Buffer): Promise<void> {
    if (this.size + bytes.length > this.maxBytes) throw tooLargeError(this.maxBytes);
    for (const { offset, length, data } of splitAtZeros(this.size, bytes)) {
      if (!data) continue;
      await this.claim(length);
      for (let done = 0; done < length;)
        done += (await this.file.write(data, done, length - done, offset + done)).bytesWritten;
    }
    this.size += bytes.length;
  }

  async close(): Promise<void> {
    await this.file.truncate(this.size).finally(() => this.file.close());
  }

  private async claim(length: number): Promise<void> {
    if (this.written + length > this.allowed) {
      if ((await usableBytes(this.path)) < length) await this.makeRoomIn?.(dirname(this.path), length);
      this.allowed = this.written + Math.min(checkIntervalBytes, await usableBytes(this.path));
    }
    this.written += length;
    if (this.written > this.allowed) throw tooLargeError(this.allowed);
  }
}

const tooLargeError = (maxBytes: number) =>
  new RyokanError(
    'no-space',
    msg`[storage.unpackedTooLarge] the unpacked file does not fit into the free space (${readableSize(maxBytes)})`,
  );
