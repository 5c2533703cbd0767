/** Chooses the backup that a new one builds on. Sites that share a datastore have different guests under one VMID. */
import type { NewBackupRequest } from './datastore.ts';

/** Bounds the reads for a guest that has no backup there yet. */
const maxCandidates = 64;

/** Returns the newest of the guest's own backups, or else the newest of all. `names` are sorted oldest first. */
export async function chooseBase(
  names: readonly string[],
  { isOwn, signal }: Pick<NewBackupRequest, 'isOwn' | 'signal'>,
): Promise<string | undefined> {
  if (isOwn && names.length > 1)
    for (const name of names.slice(-maxCandidates).reverse())
      if (!signal?.aborted && (await isOwn(name).catch(() => false))) return name;
  return names.at(-1);
}
