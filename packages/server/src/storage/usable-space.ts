/** Tells how much a task can write to new volumes of a storage. */
import type { StorageStatus } from './driver.ts';
import type { StorageManager } from './manager.ts';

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
