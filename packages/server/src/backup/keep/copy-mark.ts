/**
 * Marks the copies that this cluster makes of another cluster's backups. Their config is the same as that of the
 * originals, so only the mark lets a copy job prune them without touching what the other cluster has stored there.
 */
import type { ConfigStore } from '../../config-store/store.ts';
import type { StoredBackup } from '../../storage/datastore/datastore.ts';
import { presentPublicKey, sealingKey } from './node-config/recovery-key.ts';

export const copyMarkBlob = 'copy.conf';

/** A cluster has no ID, so the public part of its recovery key is the mark. After a new key, earlier copies are kept. */
export const ownCopyMark = (store: ConfigStore): Promise<string | undefined> =>
  sealingKey(store).catch(() => undefined);

/** Like `ownCopyMark`, for a preview, which must not issue a key. */
export function presentCopyMark(store: ConfigStore): string | undefined {
  try {
    return presentPublicKey(store);
  } catch {
    return undefined;
  }
}

export const copyMarkIn = async (backup: StoredBackup): Promise<string | undefined> =>
  (await backup.blob(copyMarkBlob))?.toString();
