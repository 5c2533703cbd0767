import { once } from 'node:events';
import { partial } from '@ryokan/api/testing/partial.ts';
import { expect, it } from 'vitest';
import type { TaskContext } from '../../tasks/task.ts';
import { untilShutdown } from './until-shutdown.ts';

it('ends an update that is still waiting when the node begins to shut down', async () => {
  let hasBegun = false;
  const task = partial<TaskContext>({ signal: new AbortController().signal });
  const update = untilShutdown({ vmid: 100, hasShutdownBegun: () => hasBegun }, task, async ({ signal }) => {
    hasBegun = true;
    await once(signal, 'abort');
    signal.throwIfAborted();
  });
  await expect(update).rejects.toThrow('the node is shutting down');
});
