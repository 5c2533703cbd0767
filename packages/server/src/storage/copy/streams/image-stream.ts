/** Streams the content of a disk from or to an NBD server, with several requests in flight. */
import type { ByteReader } from '../../../util/byte-reader.ts';
import type { NbdClient } from '../../images/nbd/client.ts';
import { extentsIn } from '../blocks/ranges.ts';
import { type ByteSink, streamTooLongError, streamTruncatedError } from './format.ts';

const partSize = 1024 ** 2;
const maxPartsInFlight = 4;
/** Granularity of zero detection. Smaller holes are not worth a separate request. */
const holeSize = 64 * 1024;
const zeros = Buffer.alloc(partSize);

export interface StreamProgress {
  readonly signal: AbortSignal;
  /** Called with the size in bytes of each completed chunk. */
  readonly onBytes?: (bytes: number) => void;
}

/** Sends the whole disk in order. Holes are sent as zeros without being read. */
export async function sendDisk(
  disk: Pick<NbdClient, 'size' | 'extents' | 'read'>,
  sink: ByteSink,
  { signal, onBytes }: StreamProgress,
): Promise<void> {
  const free: Buffer[] = Array.from({ length: maxPartsInFlight }, () => Buffer.allocUnsafe(partSize));
  const reading: { readonly buffer?: Buffer; readonly part: Buffer; readonly done: Promise<void> }[] = [];
  const take = async () => {
    const first = reading.shift();
    if (!first) return;
    await first.done;
    await sink(first.part);
    onBytes?.(first.part.length);
    if (first.buffer) free.push(first.buffer);
  };
  for await (const { offset: start, length, zero } of extentsIn(disk, { offset: 0, length: disk.size })) {
    const end = start + length;
    for (let offset = start; offset < end; offset += partSize) {
      signal.throwIfAborted();
      const size = Math.min(partSize, end - offset);
      if (reading.length >= maxPartsInFlight) await take();
      if (zero) reading.push({ part: zeros.subarray(0, size), done: Promise.resolve() });
      else {
        while (free.length === 0) await take();
        const buffer = free.pop() as Buffer;
        const part = buffer.subarray(0, size);
        const done = disk.read(offset, part);
        // Avoid an unhandled rejection. The error is thrown when this read is awaited.
        done.catch(() => {});
        reading.push({ buffer, part, done });
      }
    }
  }
  while (reading.length > 0) await take();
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
  disk: Pick<NbdClient, 'write' | 'writeZeroes'>,
  { size, zeroed, expectsEnd, signal, onBytes }: ReceiveDiskOptions,
): Promise<void> {
  const free: Buffer[] = Array.from({ length: maxPartsInFlight }, () => Buffer.allocUnsafe(partSize));
  const writing: { readonly buffer: Buffer; readonly done: Promise<unknown> }[] = [];
  const take = async () => {
    const first = writing.shift();
    if (!first) return;
    await first.done;
    free.push(first.buffer);
  };
  for (let offset = 0; offset < size; ) {
    signal.throwIfAborted();
    if (free.length === 0) await take();
    const buffer = free.pop() as Buffer;
    const part = buffer.subarray(0, Math.min(partSize, size - offset));
    if ((await input.fill(part)) < part.length) throw streamTruncatedError();
    const done = Promise.all(
      splitZeroRanges(part).map(({ begin, end, zero }) => {
        if (!zero) return disk.write(offset + begin, part.subarray(begin, end));
        return zeroed ? undefined : disk.writeZeroes(offset + begin, end - begin);
      }),
    );
    done.catch(() => {});
    writing.push({ buffer, done });
    offset += part.length;
    onBytes?.(part.length);
  }
  while (writing.length > 0) await take();
  if (expectsEnd && (await input.read(1)).length > 0) throw streamTooLongError();
}

interface ByteRange {
  readonly begin: number;
  readonly end: number;
  readonly zero: boolean;
}

/** Splits a buffer into zero ranges and data ranges. */
export function splitZeroRanges(part: Buffer): ByteRange[] {
  const found: ByteRange[] = [];
  for (let begin = 0; begin < part.length; begin += holeSize) {
    const end = Math.min(part.length, begin + holeSize);
    const zero = part.compare(zeros, 0, end - begin, begin, end) === 0;
    const last = found.at(-1);
    if (last?.zero === zero) found[found.length - 1] = { begin: last.begin, end, zero };
    else found.push({ begin, end, zero });
  }
  return found;
}
