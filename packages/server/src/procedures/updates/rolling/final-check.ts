/** Checks at the end of a cluster update that the nodes really are up to date. */
import { textOf } from '@ryokan/api/errors.ts';
import { nodeAptRefresh, nodeAptStatus } from '@ryokan/api/methods/node/packages.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { onNode, type RunContext } from './context.ts';
import type { NodeProgress } from './record.ts';

/** A resumed update may install newer versions than the finished nodes have, and a node may have been rolled back. */
export async function warnOfPendingUpdates(context: RunContext): Promise<void> {
  const { run, task } = context;
  const problems = await Promise.all(
    run.nodes.map((progress) =>
      pendingUpdates(context, progress).catch(
        (error: unknown) =>
          msg`[updates.finalCheckFailed] Failed to check whether it is up to date: ${textOf(error)}`,
      ),
    ),
  );
  task.signal.throwIfAborted();
  for (const [index, { node }] of run.nodes.entries()) {
    const problem = problems[index];
    if (problem) task.warn(onNode(node, problem));
  }
}

async function pendingUpdates(
  { client }: RunContext,
  { node, hasOlderLists }: NodeProgress,
): Promise<AnyText | undefined> {
  if (hasOlderLists) await client.waitForTask(await client.send(node, nodeAptRefresh, { node, quiet: true }));
  const { updates } = await client.getOnce(node, nodeAptStatus, { node });
  if (updates === 0) return undefined;
  return msg`[updates.stillPending] Updates that are still pending: ${updates}. Run 'ryokan cluster update' again`;
}
