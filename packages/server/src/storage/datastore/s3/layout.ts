/** Names of the objects of a datastore in a bucket, relative to its prefix. */
import { manifestFile } from '../manifest.ts';
import { parseSnapshotName, protectedFile } from '../snapshots.ts';
import type { StoredObject } from './responses.ts';

export const chunksFolder = '.chunks/';
export const chunkKey = (digest: string): string => `${chunksFolder}${digest.slice(0, 4)}/${digest}`;

/** Other programs store backups that Ryokan does not list in these folders too. They can reference any chunk. */
export const backupFolders = ['vm/', 'ct/', 'host/', 'ns/', '.cnt/'];

/** Holds one object for each node that has or wants the lock of the bucket. See bucket-lock.ts. */
export const locksFolder = '.locks/';

/** Marks a backup as started. A backup whose marker is gone has lost its chunks and must not finish. */
export const startedMarkerFile = '.begun';

export const isIndex = ({ key }: StoredObject): boolean => /\.[fd]idx$/.test(key);

/** The objects of each backup, by backup name and file name. */
export type BackupFiles = Map<string, Map<string, StoredObject>>;

/** Groups the objects of a listing by backup. `otherObjects` are not in a folder with the name of a backup. */
export function splitByBackup(
  prefix: string,
  objects: readonly StoredObject[],
): { readonly backups: BackupFiles; readonly otherObjects: StoredObject[] } {
  const backups: BackupFiles = new Map();
  const otherObjects: StoredObject[] = [];
  for (const object of objects) {
    const path = object.key.slice(prefix.length);
    const name = path.slice(0, path.lastIndexOf('/'));
    const files = backups.get(name) ?? (parseSnapshotName(name) && new Map<string, StoredObject>());
    if (files) backups.set(name, files.set(path.slice(name.length + 1), object));
    else otherObjects.push(object);
  }
  return { backups, otherObjects };
}

/** Only a finished backup can be protected, so one that has lost its manifest is neither running nor disposable. */
export const isUnfinished = (files: ReadonlyMap<string, StoredObject>): boolean =>
  !files.has(manifestFile) && !files.has(protectedFile);
