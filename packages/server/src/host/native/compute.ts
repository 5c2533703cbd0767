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

/** How many chunks a pipeline needs in flight to keep the compute threads and its I/O busy. */
export const chunksInFlight = computeThreads + 6;

const waiting: (() => void)[] = [];
let running = 0;

/** Runs `work`, which keeps one thread busy, as soon as a compute thread is free. */
export async function compute<T>(work: () => Promise<T>): Promise<T> {
  if (running < computeThreads) running++;
  else await new Promise<void>((resolve) => waiting.push(resolve));
  try {
    return await work();
  } finally {
    const next = waiting.shift();
    if (next) next();
    else running--;
  }
}
