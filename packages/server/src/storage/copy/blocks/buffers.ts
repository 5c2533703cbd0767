/** Lends pooled buffers for the data of records, because allocating one per record keeps the garbage collector busy. */
import { releasePooledBuffer, takePooledBuffer } from '../../../host/native/buffer-pool.ts';

interface Loan {
  readonly memory: Buffer;
  /** Number of records whose data is in `memory`. */
  users: number;
}

const loans = new WeakMap<Buffer, Loan>();

/** Returns a buffer of at most 4 MiB, with arbitrary contents. */
export async function takeRecordBuffer(length: number): Promise<Buffer> {
  const memory = await takePooledBuffer();
  const data = memory.subarray(0, length);
  loans.set(data, { memory, users: 1 });
  return data;
}

/** Returns a part of `data`, which must be released separately. */
export function shareRecordBuffer(data: Buffer, begin: number, end: number): Buffer {
  const [part, loan] = [data.subarray(begin, end), loans.get(data)];
  if (loan) {
    loan.users++;
    loans.set(part, loan);
  }
  return part;
}

/** Call this once the data has been written. Other buffers are ignored. */
export function releaseRecordBuffer(data: Buffer | undefined): void {
  const loan = data && loans.get(data);
  if (loan && loans.delete(data) && --loan.users === 0) releasePooledBuffer(loan.memory);
}
