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
 * V8 otherwise takes its parser's memory from glibc, which cannot return the gaps that remain after the bundles have been
 * loaded. That wastes about 10 MB.
 */
const commonFlags = ['--managed-zone-memory', '--expose-gc'];

/**
 * V8's young generation grows to three times the semi-space size (MB), until the next compaction. With 4 instead of 16,
 * a report on thousands of backups needs about a quarter more CPU time.
 */
export const daemonFlags = ['--max-semi-space-size=16', ...commonFlags];
/** A backup of many small files allocates quickly, and a small heap would have to be collected all the time. */
export const workerFlags = ['--max-semi-space-size=16', '--initial-old-space-size=64', ...commonFlags];
export const gatewayFlags = ['--max-semi-space-size=8', ...commonFlags];

const firstCheckMs = 1000;
const checkIntervalMs = 5000;
/** A collection blocks the process for about 2 ms per MB of heap, so a large heap has to grow by more. */
const minGrowth = { bytes: 2e6, share: 0.08 };
/** Share of the time that the event loop of an idle process works. */
const maxIdleUtilization = 0.1;
/** Limits the collections to this share of one core. */
const maxCpuShare = 0.002;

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
      // The first requests follow the collection after startup, and leave much garbage too.
      if (limitBytes > 0)
        notBeforeMs = performance.now() + process.cpuUsage(before).user / 1000 / maxCpuShare;
      limitBytes = Number.POSITIVE_INFINITY;
    }
    const bytes = heapBytes();
    limitBytes = Math.min(limitBytes, bytes + Math.max(minGrowth.bytes, bytes * minGrowth.share));
    lastCheck = performance.eventLoopUtilization();
    setTimeout(check, checkIntervalMs).unref();
  };
  setTimeout(check, firstCheckMs).unref();
}

/** Also shrinks the young generation. Any other kind of collection leaves the freed pages in V8's pool, where they stay resident. */
const compactHeap = (): void => globalThis.gc?.({ type: 'major', execution: 'sync', flavor: 'last-resort' });
