/** Waits in a task until nothing blocks the next step, and tells the user what it waits for. */
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { type Clock, waitUntil } from '../util/wait-until.ts';
import type { TaskContext } from './task.ts';

/**
 * Polls until `obstacle` returns nothing. An error counts as an obstacle. Each new obstacle is logged, unless the
 * first pause clears it.
 */
export async function waitUntilClear(
  { signal, log, clock }: Partial<Pick<TaskContext, 'signal' | 'log'>> & { readonly clock?: Clock },
  timeoutSeconds: number,
  obstacle: () => Promise<AnyText | undefined>,
): Promise<void> {
  let reason: AnyText | undefined;
  let logged = '';
  const isClear = async () => {
    const isFirst = reason === undefined;
    reason = await obstacle().catch(textOf);
    if (reason === undefined) return true;
    if (isFirst || signal?.aborted || String(reason) === logged) return false;
    log?.(msg`[updates.waiting] Waiting: ${reason}`);
    logged = String(reason);
    return false;
  };
  await waitUntil(isClear, { intervalMs: 1500, timeoutMs: timeoutSeconds * 1000, signal, clock });
  if (reason === undefined) return;
  const seconds = Math.max(0, timeoutSeconds);
  throw new RyokanError('failed', msg`[updates.timedOut] gave up after ${seconds} seconds: ${reason}`);
}
