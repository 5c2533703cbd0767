/** Streams the content of a disk from or to an NBD server, with several requests in flight. */

import type { ByteReader } from '../../../util/byte-reader.ts';
import { releaseBlockBuffer, takeBlockBuffer } from '../blocks/buffers.ts';
import { splitAtZeros } from '../blocks/compare.ts';
import { piecesIn } from '../blocks/ranges.ts';
import { type ReadDisk, readBlocks } from '../blocks/reader.ts';
import { WriteQueue, type WrittenDisk, writeBlock } from '../blocks/writer.ts';
import { type ByteSink, streamTooLongError, streamTruncatedError } from './format.ts';

const partSize = 1024 ** 2;
const maxPartsInFlight = 4;
const zeros = Buffer.alloc(partSize);

export interface StreamProgress {
  readonly signal: AbortSignal;
  /** Called with the size in bytes of each completed chunk. */
  readonly onBytes?: (bytes: number) => void;
}

/** Sends the whole disk in order. Holes are sent as zeros without being read. */
export async function sendDisk(
  disk: ReadDisk,
  sink: ByteSink,
  { signal, onBytes }: StreamProgress,
): Promise<void> {
  const pieces = piecesIn(disk, { offset: 0, length: disk.size }, partSize);
  await readBlocks(
    disk,
    pieces,
    { depth: maxPartsInFlight, signal },
    async ({ length, data }, waitForTurn) => {
      await waitForTurn();
      for (let done = 0; done < length; done += partSize) {
        signal.throwIfAborted();
        const part = data ?? zeros.subarray(0, length - done);
        await sink(part);
        onBytes?.(part.length);
      }
    },
  );
}

interface ReceiveDiskOptions extends StreamProgress {
  readonly size: number;
  /** True if the disk already reads as zeros, so that zero ranges are skipped. */
  readonly zeroed: boolean;
  /** Rejects if more data follows. The first bytes of a plain disk image can pass for a size. */
  readonly expectsEnd?: boolean | undefined;
}

/** Writes `size` bytes from the stream to a disk. */
export async function receiveDisk(
  input: ByteReader,
  disk: WrittenDisk,
  { size, zeroed, expectsEnd, signal, onBytes }: ReceiveDiskOptions,
): Promise<void> {
  const writes = new WriteQueue(maxPartsInFlight);
  for (let offset = 0; offset < size; offset += partSize) {
    signal.throwIfAborted();
    await writes.waitForSlot();
    const part = await takeBlockBuffer(Math.min(partSize, size - offset));
    await input.fillExactly(part, streamTruncatedError);
    const written = splitAtZeros(offset, part).map((block) => writeBlock(disk, block, zeroed));
    writes.add(Promise.all(written).then(() => releaseBlockBuffer(part)));
    onBytes?.(part.length);
  }
  await writes.drain();
  if (expectsEnd && (await input.read(1)).length > 0) throw streamTooLongError();
}
