/** Names of the objects of a datastore in a bucket, relative to its prefix. */
import { manifestFile } from '../manifest.ts';
import { protectedFile } from '../snapshots.ts';
import type { StoredObject } from './responses.ts';

export const chunksFolder = '.chunks/';
export const chunkKey = (digest: string): string => `${chunksFolder}${digest.slice(0, 4)}/${digest}`;

/** Marks a backup as started. A backup whose marker is gone has lost its chunks and must not finish. */
export const startedMarkerFile = '.begun';

/** The objects of each backup, by backup name and file name. */
export type BackupFiles = Map<string, Map<string, StoredObject>>;

/** Only a finished backup can be protected, so one that has lost its manifest is neither running nor disposable. */
export const isUnfinished = (files: ReadonlyMap<string, StoredObject>): boolean =>
  !files.has(manifestFile) && !files.has(protectedFile);
