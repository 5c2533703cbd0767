/**
 * Tells low-level code whether it runs for a task. A task can wait for slow work, because the user can follow and stop
 * it. The daemon must not.
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import type { TaskContext } from './task.ts';

export type CurrentTask = Pick<TaskContext, 'signal' | 'log'> &
  Partial<Pick<TaskContext, 'user' | 'concerns'>>;

const storage = new AsyncLocalStorage<CurrentTask>();

export const currentTask = (): CurrentTask | undefined => storage.getStore();

export const withCurrentTask = <T>(task: CurrentTask, work: () => Promise<T>): Promise<T> =>
  storage.run(task, work);
