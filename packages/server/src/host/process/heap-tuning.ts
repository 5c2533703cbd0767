/** Reduces the memory footprint of idle Node.js processes. */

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
export const workerFlags = ['--max-semi-space-size=2', '--expose-gc'];

/**
 * Runs a garbage collection one second after startup if `isIdle` returns true. V8 would otherwise retain
 * startup garbage for as long as the process is idle.
 */
export function collectAfterStart(isIdle = () => true): void {
  setTimeout(() => {
    if (isIdle()) globalThis.gc?.();
  }, 1000).unref();
}
