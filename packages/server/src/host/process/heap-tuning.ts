/** Reduces the memory footprint of idle Node.js processes. */
import v8 from 'node:v8';

/**
 * After Node.js loads a script of several megabytes, glibc stops returning freed memory to the system. That
 * wastes about 5 MB per process. Setting this environment variable makes glibc keep returning the memory.
 */
const name = 'MALLOC_TRIM_THRESHOLD_';

/** Environment variables for long-running processes. */
export const mallocTrimEnv = { [name]: '131072' };

/**
 * Removes the variable from this process's environment, so that child processes, especially guests, use the
 * default allocator settings.
 */
export function unsetMallocTrimEnv(): void {
  delete process.env[name];
}

/**
 * V8's young generation grows to three times the semi-space size (MB). The default of 16 is tuned for
 * compute-heavy programs.
 */
export const daemonFlags = ['--max-semi-space-size=4', '--expose-gc'];
/** A backup of many small files allocates quickly, and a small heap would have to be collected all the time. */
export const workerFlags = ['--max-semi-space-size=16', '--initial-old-space-size=64', '--expose-gc'];
export const gatewayFlags = ['--max-semi-space-size=8', '--expose-gc'];

const firstCheckMs = 1000;
const checkIntervalMs = 5000;
/** A collection blocks the process for about 2 ms per MB of heap, so a large heap has to grow by more. */
const minGrowth = { bytes: 2e6, share: 0.08 };
/** Share of the time that the event loop of an idle process works. */
const maxIdleUtilization = 0.1;
/** Limits the collections to this share of one core. */
const maxCpuShare = 0.002;

/** A shrunken young generation stays below this size. */
const maxIdleYoungBytes = 2.5e6;

const youngBytes = (): number =>
  v8.getHeapSpaceStatistics().find((space) => space.space_name === 'new_space')?.physical_space_size ?? 0;
const heapBytes = (): number => v8.getHeapStatistics().total_physical_size;

/**
 * Compacts the heap after startup, and whenever the process is idle again after work that has grown the heap. V8
 * retains that garbage for minutes, and moves the remaining objects only if their pages are almost empty.
 */
export function compactHeapWhenIdle(isIdle = () => true): void {
  let [limitBytes, notBeforeMs] = [0, 0];
  let lastCheck = performance.eventLoopUtilization();
  const check = () => {
    const isQuiet = isIdle() && performance.eventLoopUtilization(lastCheck).utilization < maxIdleUtilization;
    if (isQuiet && performance.now() >= notBeforeMs && heapBytes() > limitBytes) {
      const before = process.cpuUsage();
      compactHeap();
      notBeforeMs = performance.now() + process.cpuUsage(before).user / 1000 / maxCpuShare;
      limitBytes = Number.POSITIVE_INFINITY;
    } else if (isQuiet && youngBytes() > maxIdleYoungBytes) {
      // V8 shrinks the young generation only in a collection that follows five seconds with few allocations.
      globalThis.gc?.({ type: 'minor' });
    }
    const bytes = heapBytes();
    limitBytes = Math.min(limitBytes, bytes + Math.max(minGrowth.bytes, bytes * minGrowth.share));
    lastCheck = performance.eventLoopUtilization();
    setTimeout(check, checkIntervalMs).unref();
  };
  setTimeout(check, firstCheckMs).unref();
}

function compactHeap(): void {
  // As a permanent flag, this would lengthen the collections of a busy process too.
  v8.setFlagsFromString('--compact-on-every-full-gc');
  globalThis.gc?.();
  v8.setFlagsFromString('--no-compact-on-every-full-gc');
}
