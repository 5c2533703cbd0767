/** Limits the number of protected backups per guest on a storage, because retention never removes them. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { StorageManager } from './manager.ts';

/** Default limit. It applies if the storage sets no limit and the user does not manage the storage. */
const defaultLimit = 5;

/**
 * Throws 'state' if a guest already has the maximum number of protected backups. `manages` is true if the
 * user has Datastore.Allocate on the storage.
 */
export async function assertBelowProtectedBackupLimit(
  manager: Pick<StorageManager, 'config' | 'list'>,
  storage: string,
  vmids: readonly number[],
  manages = true,
): Promise<void> {
  const limit = Number(
    manager.config(storage).properties['max-protected-backups'] ?? (manages ? -1 : defaultLimit),
  );
  if (limit < 0) return;
  // A backup job checks each guest separately, and listing a bucket reads the manifest of every listed backup.
  const filter = vmids.length === 1 ? { vmid: vmids[0] } : {};
  const present = (await manager.list(storage, { content: 'backup', ...filter })).filter(
    (backup) => backup.protected,
  );
  const full = vmids.find((vmid) => present.filter((backup) => backup.vmid === vmid).length >= limit);
  if (full === undefined) return;
  throw new RyokanError(
    'state',
    msg`[storage.protectedLimit] The number of protected backups per guest is limited to ${limit} on storage '${storage}'. Remove the protection of an older backup of guest ${full} first`,
  );
}
