/**
 * Pauses tasks that write to a nearly full pool, because guests lose writes once their pool is full. This
 * includes tasks that send data from another node. All tasks log the pause with the same message.
 */
import { type AnyText, msg } from '@ryokan/api/text.ts';
import type { MustWait } from '../../host/process/pause-when-full.ts';
import type { StorageStatus } from '../core/driver.ts';
import type { StorageManager } from '../core/manager.ts';

/** Returns a `MustWait` check for a task that writes to volumes on several storages. */
export function mustWaitFor(manager: Pick<StorageManager, 'mustWait'>, storages: Iterable<string>): MustWait {
  const names = [...new Set(storages)];
  return async () => (await Promise.all(names.map((name) => manager.mustWait(name)))).includes(true);
}

/** Logs to a task when it starts waiting for free space on a storage and when it resumes. */
export class SpaceWaitReporter {
  private readonly full = new Set<string>();

  constructor(private readonly log: (line: AnyText) => void) {}

  /** Records whether the storage is nearly full, and returns `isFull`. */
  update(storage: string, isFull: boolean): boolean {
    if (isFull && !this.full.has(storage)) {
      this.full.add(storage);
      this.log(
        msg`[storage.taskPaused] Paused: storage '${storage}' is almost full, and guests lose data when it is full. The task continues when space is freed, or when the option fill-limit of the storage is raised.`,
      );
    }
    if (!isFull && this.full.delete(storage))
      this.log(msg`[storage.taskContinues] Continuing: storage '${storage}' has free space again.`);
    return isFull;
  }
}

/** Returns the bytes that can be written before the task is refused or paused, once `freed` bytes have been removed. */
export async function usableBytes(
  storages: Pick<StorageManager, 'driver' | 'config'>,
  id: string,
  status: StorageStatus,
  freed = 0,
): Promise<number> {
  const { 'fill-limit': percent = '90' } = storages.config(id).properties;
  // A pool accepts new volumes up to its fill limit, and pauses tasks halfway between that limit and its size.
  const limit = (await storages.driver(id)).isNearlyFull ? Number(percent) / 100 : 1;
  const accepts =
    !status.readOnly && status.used - freed <= status.total * limit && (status.metadata ?? 0) <= limit;
  return accepts ? Math.max(0, status.available + freed - (status.total * (1 - limit)) / 2) : 0;
}
