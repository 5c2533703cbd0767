/** Sends signals to processes whose PID a test has looked up. */

/**
 * Sends a signal to `pid`. Throws if the PID is missing or invalid, because PID 0 would signal the whole
 * process group, which includes the entire test run.
 */
export function signal(pid: number | undefined, name: 'SIGKILL' | 'SIGSTOP' | 'SIGCONT'): void {
  if (pid === undefined || !(pid > 1)) throw new Error(`${name}: there is no process ${String(pid)}`);
  process.kill(pid, name);
}
