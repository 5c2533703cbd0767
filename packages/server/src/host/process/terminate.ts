/** Signals and waits for processes that are not children of this one. */

import { totalmem } from 'node:os';
import { type KeepsWaiting, waitUntil } from '../../util/wait-until.ts';
import { isFrozen, stallLimitMs, whileWorking } from './activity.ts';
import type { ProcessId } from './pidfile.ts';
import { isAlive } from './procfs.ts';

/**
 * Waits for a process to exit, or returns false after `timeout` ms. Node.js has no pidfd support, so this
 * polls /proc with backoff. A zombie counts as exited. Callers that have a QMP connection should first wait
 * for it to close.
 */
export async function waitForExit(
  target: ProcessId,
  timeout: number,
  signal?: AbortSignal,
  keepsWaiting?: KeepsWaiting,
): Promise<boolean> {
  const hasExited = () => !isAlive(target.pid, target.startTime);
  // Start with a short interval, because most processes exit within a few milliseconds.
  return (
    (await waitUntil(hasExited, {
      intervalMs: 2,
      maxIntervalMs: 200,
      timeoutMs: timeout,
      signal,
      keepsWaiting,
    })) ?? false
  );
}

/** Shorter than the usual limit, because a stop must also end if the guest's storage is dead. */
const exitStallLimitMs = 60_000;
/** Time to unpin and free memory, during which a process shows no progress. */
const exitMsPerGib = 1000;

/**
 * Like `waitForExit`, but continues after `timeout` while the process flushes its files. The total time is limited,
 * because the guest of a deadlocked QEMU can keep using its CPUs and disks, which looks like progress.
 */
export function waitForSlowExit(target: ProcessId, timeout: number): Promise<boolean> {
  const isWorking = whileWorking(target.pid, { busyMs: exitStallLimitMs });
  const endMs = performance.now() + stallLimitMs;
  const keepsWaiting = () => performance.now() < endMs && !isFrozen(target.pid) && isWorking();
  return waitForExit(target, timeout, undefined, keepsWaiting);
}

/** Sends SIGKILL and waits for the exit. Continues after `timeout` while the kernel frees the process's memory. */
export function killAndWait(target: ProcessId, timeout: number): Promise<boolean> {
  signalProcess(target, 'SIGKILL');
  const busyMs = exitStallLimitMs + (totalmem() / 1024 ** 3) * exitMsPerGib;
  const isWorking = whileWorking(target.pid, { busyMs });
  return waitForExit(target, timeout, undefined, () => !isFrozen(target.pid) && isWorking());
}

/** Sends a signal to a process. Does nothing if it has exited, even if its PID has been reused. */
export function signalProcess(target: ProcessId, signal: NodeJS.Signals): void {
  if (!isAlive(target.pid, target.startTime)) return;
  try {
    process.kill(target.pid, signal);
  } catch {
    // The process exited after the check.
  }
}
