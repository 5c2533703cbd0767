/** The rule by which the server and the Web UI keep new guests off the storages that hold their backups. */

/** A storage with less free space is no alternative to a backup storage. */
const minFreeBytes = 4 * 1024 ** 3;

export interface RankedStorage {
  readonly avail?: number | undefined;
  readonly 'backup-target'?: number | undefined;
}

/** Moves the other storages that have enough free space before the targets of backup jobs, and keeps the order otherwise. */
export function backupTargetsLast<S extends RankedStorage>(storages: readonly S[], neededBytes = 0): S[] {
  if (!storages.some((storage) => storage['backup-target'])) return [...storages];
  const isPreferred = (storage: S) =>
    !storage['backup-target'] && (storage.avail ?? 0) >= Math.max(minFreeBytes, neededBytes);
  return storages.toSorted((a, b) => Number(isPreferred(b)) - Number(isPreferred(a)));
}
