/**
 * A pool of multi-megabyte buffers. Reusing them avoids the kernel's cost of zeroing every page of a new
 * buffer.
 */

const bufferBytes = 4 * 1024 ** 2;

const free: Buffer[] = [];

/**
 * Lends `work` a 4 MiB buffer. If `work` fails, the buffer is not returned to the pool, because an operation
 * may still be writing to it.
 */
export async function withPooledBuffer<T>(work: (memory: Buffer) => Promise<T>): Promise<T> {
  const memory = free.pop() ?? Buffer.allocUnsafeSlow(bufferBytes);
  const result = await work(memory);
  free.push(memory);
  return result;
}
