/** A copy of an image that is still in use. It becomes a snapshot once it has caught up with the frozen image. */

import { type FileHandle, open } from 'node:fs/promises';
import { dirname } from 'node:path';
import { differingBlocks } from '../../../storage/copy/blocks/compare.ts';
import { copySparse } from '../../../storage/images/sparse-copy.ts';
import { asDiskFullError, stagingPath } from '../../../storage/sources/uploads/staging.ts';
import { loopDevicesOf } from '../volumes/foreign-use.ts';
import type { ByteRange, WriteTracker } from './write-tracker.ts';

const chunkBytes = 1024 ** 2;

export class ImageDraft {
  readonly path: string;
  /** The loop devices at the time of the last full copy. Undefined before the first. */
  private devices: readonly string[] | undefined;

  constructor(readonly image: string) {
    this.path = stagingPath(dirname(image));
  }

  /** Copies what has been written since the last call, or the whole image if that is unknown. */
  async update(
    tracker: WriteTracker | undefined,
    signal: AbortSignal,
    onProgress: (fraction: number) => void = () => {},
  ): Promise<'all' | 'changes'> {
    const devices = loopDevicesOf(this.image);
    const known = this.devices;
    const changes = (known ?? devices).map((device) => tracker?.take(device));
    // A container that has restarted writes through another device.
    const isTracked = known?.length && devices.every((device) => known.includes(device));
    if (isTracked && changes.every((ranges) => ranges !== undefined)) {
      await this.copyRanges(changes.flat(), signal);
      return 'changes';
    }
    this.devices = devices;
    await copySparse(this.image, this.path, { signal, keepsReserve: true, onProgress });
    return 'all';
  }

  /** Writes the draft to disk. Otherwise the flush of the frozen file system could have to wait for it. */
  async sync(): Promise<void> {
    const file = await open(this.path, 'r+');
    await file.datasync().finally(() => file.close());
  }

  private async copyRanges(ranges: readonly ByteRange[], signal: AbortSignal): Promise<void> {
    const source = await open(this.image, 'r');
    try {
      const target = await open(this.path, 'r+');
      await copyDifferences(source, target, ranges, signal).finally(() => target.close());
    } catch (error) {
      throw asDiskFullError(error) ?? error;
    } finally {
      await source.close();
    }
  }
}

/** Writes only what differs, so that a discarded range stays a hole. */
async function copyDifferences(
  source: FileHandle,
  target: FileHandle,
  ranges: readonly ByteRange[],
  signal: AbortSignal,
): Promise<void> {
  const { size } = await source.stat();
  const buffers = [Buffer.alloc(chunkBytes), Buffer.alloc(chunkBytes)] as const;
  for (const range of ranges) {
    const end = Math.min(range.end, size);
    for (let position = range.start; position < end; position += chunkBytes) {
      signal.throwIfAborted();
      const length = Math.min(chunkBytes, end - position);
      const [wanted, present] = await Promise.all([
        readFully(source, buffers[0].subarray(0, length), position),
        readFully(target, buffers[1].subarray(0, length), position),
      ]);
      for (const { offset, data } of differingBlocks(position, present, wanted))
        for (let done = 0; done < data.length;)
          done += (await target.write(data, done, data.length - done, offset + done)).bytesWritten;
    }
  }
}

async function readFully(file: FileHandle, buffer: Buffer, position: number): Promise<Buffer> {
  for (let done = 0; done < buffer.length;) {
    const { bytesRead } = await file.read(buffer, done, buffer.length - done, position + done);
    if (bytesRead === 0) throw new Error('the image has shrunk during its copy');
    done += bytesRead;
  }
  return buffer;
}
