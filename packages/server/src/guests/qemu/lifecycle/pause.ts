/** Pauses a VM temporarily for the duration of an operation. */
import type { QmpClient } from '../qmp/client.ts';

/**
 * QMP timeout in ms for `stop`. QEMU flushes pending writes first, which can take a long time on slow
 * storage.
 */
const stopCommandOptions = { timeout: 600_000 };

/**
 * Runs `work` while the VM is paused, then resumes it. A VM that was not in the running state is left as it
 * is. `prepare` is called before the pause so that the caller can register an undo step.
 */
export async function whilePaused(
  qmp: QmpClient,
  prepare: () => void,
  work: () => Promise<void>,
): Promise<void> {
  const { status } = await qmp.execute<{ status: string }>('query-status');
  if (status !== 'running') return work();
  prepare();
  await qmp.execute('stop', {}, stopCommandOptions);
  try {
    await work();
  } finally {
    await qmp.execute('cont');
  }
}
