/** Lets replication hold a lock in the background, so that a long run never blocks another task. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { withCurrentTask } from '../tasks/current-task.ts';
import type { TaskContext } from '../tasks/task.ts';

export class GaveWayError extends RyokanError {
  constructor() {
    super(
      'state',
      msg`[replication.gaveWay] the run was interrupted because another task needs the guest. It is repeated afterward`,
    );
  }
}

export interface BackgroundRun {
  /** Pass this as the lock's `onWanted` option. */
  readonly onWanted: () => void;
  /** Runs `work` with a task whose signal also aborts when the lock is wanted. Call this while holding the lock. */
  run<T>(work: (task: TaskContext) => Promise<T>): Promise<T>;
}

export function backgroundRun(task: TaskContext): BackgroundRun {
  const wanted = new AbortController();
  return {
    onWanted: () => wanted.abort(),
    async run(work) {
      const yielding = { ...task, signal: AbortSignal.any([task.signal, wanted.signal]) };
      try {
        return await withCurrentTask(yielding, () => work(yielding));
      } catch (error) {
        const reason = wanted.signal.aborted ? new GaveWayError() : error;
        // Undo while the lock is held. The next holder may reuse the names of temporary volumes and block nodes.
        await withCurrentTask(yielding, () => task.rollBack());
        throw reason;
      }
    },
  };
}
