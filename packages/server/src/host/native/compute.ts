/**
 * Schedules CPU-bound calls, such as compression and hashing, on the libuv thread pool. A process runs only
 * `computeThreads` of them at once, so that guests keep some cores and file operations do not queue behind them.
 */
import { availableParallelism } from 'node:os';

/** More threads would only wait for the disks, and each one needs buffers. */
export const maxComputeThreads = 16;

export const computeThreads = Math.min(maxComputeThreads, Math.ceil(availableParallelism() * 0.75));

/** Size of a worker's thread pool. The additional threads wait for I/O. */
export const threadPoolSize = computeThreads + 16;

/** A call with `idle` priority starts only when no other call is waiting. */
type Priority = 'normal' | 'idle';

const waiting: Record<Priority, (() => void)[]> = { normal: [], idle: [] };
let running = 0;

/** Runs `work`, which keeps one thread busy, as soon as a compute thread is free. */
export async function compute<T>(work: () => Promise<T>, priority: Priority = 'normal'): Promise<T> {
  if (running < computeThreads) running++;
  else await new Promise<void>((resolve) => waiting[priority].push(resolve));
  try {
    return await work();
  } finally {
    const next = waiting.normal.shift() ?? waiting.idle.shift();
    if (next) next();
    else running--;
  }
}
