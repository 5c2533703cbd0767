/**
 * Guests lose what they write when their pool is full: tasks that fill it wait as long as it almost is, also those that send from
 * another node. The log of the task says so in the same words everywhere.
 */
import { type AnyText, msg } from '@ryokan/api/text.ts';
import type { MustWait } from '../host/process/pause-when-full.ts';
import type { StorageManager } from './manager.ts';

/** For a task that fills volumes of several storages. */
export function mustWaitFor(manager: Pick<StorageManager, 'mustWait'>, storages: Iterable<string>): MustWait {
  const names = [...new Set(storages)];
  return async () => (await Promise.all(names.map((name) => manager.mustWait(name)))).includes(true);
}

/** Tells a task when it begins to wait for a storage, and when it goes on. */
export class WaitingForSpace {
  private readonly full = new Set<string>();

  constructor(private readonly tell: (line: AnyText) => void) {}

  /** Gives `isFull` back. */
  see(storage: string, isFull: boolean): boolean {
    if (isFull && !this.full.has(storage)) {
      this.full.add(storage);
      this.tell(
        msg(
          'storage.taskPaused',
        )`Paused: storage '${storage}' is almost full, and guests lose data when it is full. The task continues when space is freed, or when the option fill-limit of the storage is raised.`,
      );
    }
    if (!isFull && this.full.delete(storage))
      this.tell(msg('storage.taskContinues')`Continuing: storage '${storage}' has free space again.`);
    return isFull;
  }
}
