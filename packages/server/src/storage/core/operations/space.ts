/** Reports the space of a storage, and frees that of the trash before a write would fail. */
import { messageOf, RyokanError } from '@ryokan/api/errors.ts';
import { withFreed } from '../../trash/space.ts';
import { evictableBytes } from '../../trash/trash.ts';
import { isForNode, isOn, isShared } from '../config/storage-config.ts';
import type { StorageStatus } from '../driver.ts';
import type { StorageSummary } from '../manager.ts';
import { allowedContent, type ManagerContext } from './context.ts';

export async function summary(manager: ManagerContext, storage: string): Promise<StorageSummary> {
  const config = manager.config(storage);
  const enabled = !isOn(config.properties.disable);
  const content = allowedContent(manager, config);
  const common = { config, content, enabled, shared: isShared(config) };
  const offline = { ...common, total: 0, used: 0, available: 0, active: false };
  if (!enabled || !isForNode(config, manager.node)) return offline;
  try {
    return { ...common, ...(await manager.usage(storage)) };
  } catch (error) {
    manager.log.warn({ storage, problem: messageOf(error) }, 'storage is not available');
    return offline;
  }
}

/** A task with its own reservation is never held back, because two such tasks would wait for each other. */
export async function needsReservedSpace(
  manager: ManagerContext,
  storage: string,
  bytes: number,
): Promise<boolean> {
  const { own = 0, others = 0 } = manager.reservations?.reserved(storage) ?? {};
  return others > 0 && own === 0 && (await manager.availableBytes(storage)) < Math.max(bytes, 1);
}

export async function availableBytes(
  manager: ManagerContext,
  storage: string,
  toWrite?: number,
): Promise<number> {
  const reserved = manager.reservations?.reserved(storage).others ?? 0;
  if (toWrite !== undefined) await manager.makeRoom(storage, toWrite + reserved);
  return Math.max(0, (await manager.usage(storage)).available - reserved);
}

export async function usage(manager: ManagerContext, storage: string): Promise<StorageStatus> {
  return withFreed(await manager.statuses.query(storage), evictableBytes(manager.trash, storage));
}

/** Repeats `work` if it fails for lack of space and the trash can free some. `bytes` is what thick storage needs. */
export async function withRoom<T>(
  manager: ManagerContext,
  storage: string,
  bytes: number,
  work: () => Promise<T>,
): Promise<T> {
  for (;;) {
    try {
      return await work();
    } catch (error) {
      if (!(error instanceof RyokanError) || error.code !== 'no-space') throw error;
      const { thin } = (await manager.driver(storage)).capabilities;
      if (!(await manager.makeRoom(storage, thin ? 0 : bytes))) throw error;
    }
  }
}

export async function mustWait(manager: ManagerContext, storage: string): Promise<boolean> {
  const driver = await manager.driver(storage);
  let isNearlyFull = await driver.isNearlyFull?.();
  if (isNearlyFull && (await manager.makeRoom(storage))) isNearlyFull = await driver.isNearlyFull?.();
  const isFull = isNearlyFull || (await needsReservedSpace(manager, storage, 0));
  return manager.waiting.update(storage, isFull);
}
