/** Lends pooled buffers for the data of blocks, because allocating one per block keeps the garbage collector busy. */
import { releasePooledBuffer, takePooledBuffer } from '../../../host/native/buffer-pool.ts';

interface Loan {
  readonly memory: Buffer;
  /** Number of blocks whose data is in `memory`. */
  users: number;
}

const loans = new WeakMap<Buffer, Loan>();

/** Returns a buffer of at most 4 MiB, with arbitrary contents. It is aligned for direct I/O. */
export async function takeBlockBuffer(length: number): Promise<Buffer> {
  const memory = await takePooledBuffer();
  if (length > memory.length) throw new Error(`a block of ${length} bytes does not fit a buffer`);
  const data = memory.subarray(0, length);
  loans.set(data, { memory, users: 1 });
  return data;
}

/** Returns a view of `part`, which is in `data`. It stays valid until it is released, even if `data` is released first. */
export function shareBlockBuffer(data: Buffer, part = data): Buffer {
  const [view, loan] = [part.subarray(), loans.get(data)];
  if (loan) {
    loan.users++;
    loans.set(view, loan);
  }
  return view;
}

/** Call this once the data has been written. Other buffers are ignored. */
export function releaseBlockBuffer(data: Buffer | undefined): void {
  const loan = data && loans.get(data);
  if (loan && loans.delete(data) && --loan.users === 0) releasePooledBuffer(loan.memory);
}
