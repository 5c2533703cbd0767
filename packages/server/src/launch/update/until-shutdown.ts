/** The node's shutdown waits for a reserved guest, so an update gives way wherever it can be repeated or resumed. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { every } from '../../host/every.ts';
import type { TaskContext } from '../../tasks/task.ts';

/** Aborts `work`, which may be waiting for free space, once the node begins to shut down. */
export async function untilShutdown<T>(
  { vmid, hasShutdownBegun }: { readonly vmid: number; readonly hasShutdownBegun: () => boolean },
  task: TaskContext,
  work: (task: TaskContext) => Promise<T>,
): Promise<T> {
  const refusal = new RyokanError(
    'state',
    msg`[application.nodeShutsDown] guest ${vmid} was not updated, because the node is shutting down. Repeat the update afterwards`,
  );
  if (hasShutdownBegun()) throw refusal;
  const shutdown = new AbortController();
  const watch = every('the watch for a shutdown', 500, () => hasShutdownBegun() && shutdown.abort(refusal));
  try {
    return await work({ ...task, signal: AbortSignal.any([task.signal, shutdown.signal]) });
  } catch (error) {
    throw shutdown.signal.aborted ? refusal : error;
  } finally {
    await watch.stop();
  }
}
