/** Lets a task copy disks whose due storage fence fails. The copy may be the only way to get the guest running again. */
import { AsyncLocalStorage } from 'node:async_hooks';
import type { TaskContext } from '../../../tasks/task.ts';

interface Reader {
  readonly task: Pick<TaskContext, 'warn'>;
  /** The volumes whose fence has failed. The task does not wait for it again. */
  readonly failed: Set<string>;
}

const readers = new AsyncLocalStorage<Reader>();

/** `work` must not write to the guest's present disks. It may remove them. */
export const toleratingFailedFences = <T>(task: Reader['task'], work: () => Promise<T>): Promise<T> =>
  readers.run({ task, failed: new Set() }, work);

export const tolerantReader = (): Reader | undefined => readers.getStore();
