/** Lets a task copy disks whose due storage fence fails. The copy may be the only way to get the guest running again. */
import { AsyncLocalStorage } from 'node:async_hooks';
import type { TaskContext } from '../../../tasks/task.ts';
import type { GuestType } from '../guest-store.ts';

interface Reader {
  readonly task: Pick<TaskContext, 'warn'>;
  /** The volumes whose fence has failed. The task does not wait for it again. */
  readonly failed: Set<string>;
}

const readers = new AsyncLocalStorage<Reader>();

/** `work` must not write to a disk that the guest keeps using. It may remove disks. */
export const toleratingFailedFences = <T>(task: Reader['task'], work: () => Promise<T>): Promise<T> =>
  readers.run({ task, failed: new Set() }, work);

/** Tolerates failed fences only for a VM. Reading a container's volume mounts it, which replays its journal. */
export const readingDisksOf = <T>(
  type: GuestType,
  task: Reader['task'],
  work: () => Promise<T>,
): Promise<T> => (type === 'qemu' ? toleratingFailedFences(task, work) : work());

export const tolerantReader = (): Reader | undefined => readers.getStore();
