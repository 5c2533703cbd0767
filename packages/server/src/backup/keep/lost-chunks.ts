/** Finds backups that cannot be restored, because they are incomplete or share a damaged chunk with one that failed its verification. */
import { isDeduplicated } from '@ryokan/api/schema/volume-id.ts';
import type { StorageManager, Volume } from '../../storage/core/manager.ts';
import { withStoredBackup } from '../core/source.ts';
import type { IndexedStorages } from './backup-facts.ts';
import { type CheckScope, latestIncomplete } from './completeness.ts';

/** Returns the results of both `latestWithLostChunks` and `latestIncomplete`. */
export async function latestDamaged(
  storages: IndexedStorages,
  storage: string,
  backups: readonly Volume[],
  scope?: CheckScope,
): Promise<Set<string>> {
  const lost = await latestWithLostChunks(storages, storage, backups);
  const others = backups.filter(({ volid, content }) => content === 'backup' && !lost.has(volid));
  return lost.union(await latestIncomplete(storages, storage, others, scope));
}

/**
 * Returns the volume IDs of the backups with a damaged chunk among `backups`, which are all on `storage`. The backups of each VMID are
 * checked from the newest to the first intact one. One that cannot be read is not known to be damaged.
 */
export async function latestWithLostChunks(
  storages: Pick<StorageManager, 'driver'>,
  storage: string,
  backups: readonly Pick<Volume, 'volid' | 'vmid' | 'ctime'>[],
): Promise<Set<string>> {
  const found = new Set<string>();
  const deduplicated = backups.filter(({ volid }) => isDeduplicated(volid));
  if (deduplicated.length === 0) return found;
  const { datastore } = await storages.driver(storage);
  if (!(await datastore?.mayLackChunks?.())) return found;
  const settled = new Set<number | undefined>();
  for (const { volid, vmid } of deduplicated.sort((a, b) => (b.ctime ?? 0) - (a.ctime ?? 0))) {
    if (settled.has(vmid)) continue;
    const isDamaged = await withStoredBackup(storages, volid, async (backup) =>
      backup.hasLostChunk?.(),
    ).catch(() => undefined);
    if (isDamaged) found.add(volid);
    else if (isDamaged === false) settled.add(vmid);
  }
  return found;
}
