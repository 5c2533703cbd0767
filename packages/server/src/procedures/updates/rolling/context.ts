/** What the steps of a cluster update work with. */

import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { type AnyText, capitalized, msg } from '@ryokan/api/text.ts';
import { pollSeconds } from '../../../cluster/rpc/cluster-client.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import { waitUntilClear } from '../../../tasks/wait-until-clear.ts';
import type { Planner } from './plan.ts';
import type { UpdateRun } from './record.ts';

export interface RunContext extends Planner {
  /** The steps change this copy of the record, and call `save` before they act on a change. */
  readonly run: UpdateRun;
  readonly save: () => Promise<void>;
  /** Waits until `store` has the changes that other nodes have made. */
  readonly catchUp: () => Promise<void>;
  readonly task: Pick<TaskContext, 'log' | 'warn' | 'progress' | 'signal'>;
}

export const errorOnNode = (node: string, text: AnyText) => msg`[updates.onNode] node '${node}': ${text}`;
export const onNode = (node: string, text: AnyText) => capitalized(errorOnNode(node, text));

/** Logs a warning and adds it to the record, which outlives the task. */
export function warnIn(run: UpdateRun, task: Pick<TaskContext, 'warn'>, text: AnyText): void {
  run.warnings = [...new Set([...(run.warnings ?? []), String(text)])];
  if (typeof text !== 'string') run.warningTexts = { ...run.warningTexts, [String(text)]: text.toJSON() };
  task.warn(text);
}

const errorOnGuest = (vmid: number, text: AnyText) => msg`[guest.bulkFailed] guest ${vmid}: ${text}`;
export const onGuest = (vmid: number, text: AnyText) => capitalized(errorOnGuest(vmid, text));

/** Adds the guest to the error of `work`. */
export const forGuest = (vmid: number, work: Promise<void>): Promise<void> =>
  work.catch((error: unknown) => {
    throw new RyokanError('failed', errorOnGuest(vmid, textOf(error)), { cause: error });
  });

/**
 * Waits until `obstacle` returns nothing. If it throws, the error counts as the obstacle. Logs each obstacle that
 * differs from the previous one, unless the first pause has cleared it.
 */
export async function waitInRun(
  { client, task }: Pick<RunContext, 'client'> & Partial<Pick<RunContext, 'task'>>,
  timeoutSeconds: number,
  obstacle: () => Promise<AnyText | undefined>,
): Promise<void> {
  // Only the pauses count toward the timeout, so that slow responses do not use it up.
  let waitedMs = 0;
  const sleep = () => {
    waitedMs += pollSeconds * 1000;
    return client.pause();
  };
  await waitUntilClear({ log: task?.log, clock: { now: () => waitedMs, sleep } }, timeoutSeconds, obstacle);
}
