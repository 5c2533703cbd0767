import { isAlive } from '../../../packages/server/src/host/process/procfs.ts';
import { sleep, waitFor } from './wait.ts';

/**
 * Kills the worker process of a task, and gives the daemon time to notice the exit. The worker may already be
 * idle, and without the wait the daemon could assign the next task to the dead worker.
 */
export async function killWorker(upid: string): Promise<void> {
  const worker = Number.parseInt(upid.split(':')[2] ?? '', 16);
  if (!isAlive(worker)) return;
  process.kill(worker, 'SIGKILL');
  await waitFor(() => !isAlive(worker), { timeout: 10, every: 5, what: 'the end of the worker' });
  await sleep(50);
}
