/** What a process of Node.js holds in memory while it has nothing to do. */

/**
 * Once Node.js has read a program of some megabytes, glibc no longer gives freed memory back, which costs each process about 5 MB.
 * With this variable in its environment it does.
 */
const name = 'MALLOC_TRIM_THRESHOLD_';

/** For the environment of a process that runs for long. */
export const returnsMemory = { [name]: '131072' };

/** For such a process itself: what it starts, guests above all, allocates as usual. */
export function keepMemorySettings(): void {
  delete process.env[name];
}

/** V8 lets garbage grow to three times this size (MB) before it looks at it; its own 16 are meant for programs that compute. */
export const daemonFlags = ['--max-semi-space-size=4', '--expose-gc'];
export const workerFlags = ['--max-semi-space-size=2', '--expose-gc'];

/** V8 would keep what the start has left for as long as nothing else happens. `isIdle`: whether there is time for it. */
export function collectAfterStart(isIdle = () => true): void {
  setTimeout(() => {
    if (isIdle()) globalThis.gc?.();
  }, 1000).unref();
}
