/** Stops the daemon and its gateway. Guests and running tasks are separate processes and keep running. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { ProcessId } from '@ryokan/server/host/process/pidfile.ts';
import { isAlive } from '@ryokan/server/host/process/procfs.ts';
import { signalProcess } from '@ryokan/server/host/process/terminate.ts';
import { note, Problem } from './terminal.ts';

/** Time that the daemon gets to exit gracefully. */
const daemonTimeoutSeconds = 30;

export async function stopDaemon(daemon: ProcessId): Promise<void> {
  const hasExited = () => !isAlive(daemon.pid, daemon.startTime);
  signalProcess(daemon, 'SIGTERM');
  if (await pollUntil(hasExited, daemonTimeoutSeconds)) return;
  note(`the daemon did not end within ${daemonTimeoutSeconds} s; killing it (it loses no state by that)`);
  signalProcess(daemon, 'SIGKILL');
  if (!(await pollUntil(hasExited, 5))) throw new Problem(`process ${daemon.pid} cannot be killed`);
}

/** Returns false on timeout. Processes are polled because Node.js has no pidfd support. */
export async function pollUntil(condition: () => boolean, seconds: number): Promise<boolean> {
  const end = performance.now() + seconds * 1000;
  while (!condition()) {
    if (performance.now() > end) return false;
    await sleep(25);
  }
  return true;
}
