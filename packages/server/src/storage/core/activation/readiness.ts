/** Checks whether guests can start from a storage. */
import type { StorageManager } from '../manager.ts';

export async function isReadyForGuests(
  manager: Pick<StorageManager, 'summary' | 'driver'>,
  storage: string,
): Promise<boolean> {
  if (!(await manager.summary(storage)).active) return false;
  return (await manager.driver(storage)).isServingData?.() ?? true;
}
