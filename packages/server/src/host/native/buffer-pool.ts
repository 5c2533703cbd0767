/**
 * A pool of multi-megabyte buffers. Reusing them avoids the kernel's cost of zeroing every page of a new buffer. They
 * are aligned to huge pages, which direct I/O transfers in few large requests.
 */
import { addressOf, nativeLibrary } from './ffi.ts';

/** A chunk of 4 MiB, plus space for headers and for the growth of incompressible data. */
const bufferBytes = 4 * 1024 ** 2 + 64 * 1024;
const hugePageBytes = 2 * 1024 ** 2;
/** MADV_HUGEPAGE */
const adviceHugePages = 14;

const advise = nativeLibrary('libc.so.6', (library) =>
  library.func('int madvise(void *address, size_t length, int advice)'),
);

const free: Buffer[] = [];

async function allocate(): Promise<Buffer> {
  const padded = Buffer.allocUnsafeSlow(bufferBytes + hugePageBytes);
  const begin = Number(-(await addressOf(padded)) & BigInt(hugePageBytes - 1));
  const memory = padded.subarray(begin, begin + bufferBytes);
  // A kernel without huge pages rejects the advice, which only costs speed.
  (await advise())(memory, bufferBytes, adviceHugePages);
  return memory;
}

/** Returns a buffer of a little over 4 MiB, with arbitrary contents. One that is never released is garbage collected. */
export const takePooledBuffer = async (): Promise<Buffer> => free.pop() ?? allocate();

/** Call this only when no operation uses the buffer any longer. */
export const releasePooledBuffer = (memory: Buffer): void => void free.push(memory);

/**
 * Lends `work` a buffer. If `work` fails, the buffer is not returned to the pool, because an
 * operation may still be writing to it.
 */
export async function withPooledBuffer<T>(work: (memory: Buffer) => Promise<T>): Promise<T> {
  const memory = await takePooledBuffer();
  const result = await work(memory);
  releasePooledBuffer(memory);
  return result;
}
