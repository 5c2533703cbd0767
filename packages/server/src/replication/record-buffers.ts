/**
 * Reuses the buffers that hold the data of records, because allocating one per record keeps the garbage collector
 * busy. They are aligned for direct I/O.
 */
import { addressOf } from '../host/native/ffi.ts';

/** Maximum data size of one record. */
export const maxRecordBytes = 1024 ** 2;
const alignment = 4096;

const free: Buffer[] = [];
const lent = new WeakMap<Buffer, Buffer>();

async function allocate(): Promise<Buffer> {
  const padded = Buffer.allocUnsafeSlow(maxRecordBytes + alignment);
  return padded.subarray(Number(-(await addressOf(padded)) & BigInt(alignment - 1)));
}

/** Returns a buffer of at most `maxRecordBytes`, with arbitrary contents. */
export async function takeRecordBuffer(length: number): Promise<Buffer> {
  const memory = free.pop() ?? (await allocate());
  const data = memory.subarray(0, length);
  lent.set(data, memory);
  return data;
}

/** Call this once the data has been written. Other buffers are ignored, and one that is never released is collected. */
export function releaseRecordBuffer(data: Buffer | undefined): void {
  const memory = data && lent.get(data);
  if (memory && lent.delete(data)) free.push(memory);
}
