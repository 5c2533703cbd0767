/** Memory for pieces of data of some megabytes, used again and again: the kernel has to clear each page of a new buffer. */

/** Bytes. */
const pieceSize = 4 * 1024 ** 2;

const free: Buffer[] = [];

/** Lends a buffer of 4 MiB until `work` has ended. After a failure something may still write to it, and it is left to the garbage collector. */
export async function withMemory<T>(work: (memory: Buffer) => Promise<T>): Promise<T> {
  const memory = free.pop() ?? Buffer.allocUnsafeSlow(pieceSize);
  const result = await work(memory);
  free.push(memory);
  return result;
}
