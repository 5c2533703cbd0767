/** The record of a committed increment, which must be merged before anything else uses the replica. */

import { rm } from 'node:fs/promises';
import { syncFolder, writeFileAtomic } from '../../host/files.ts';
import type { DataPaths } from '../../host/paths.ts';
import type { ReplicaSnapshot } from '../../transfer/increment/format.ts';
import { inDataFolder, readReplicaFile, replicaPaths } from '../replica-files.ts';
import type { Segment } from './segment.ts';

export interface ReplicaPointInTime {
  readonly moment: string;
  readonly snapshots?: readonly ReplicaSnapshot[];
}

/** A rollback leads back to the replica's present point in time. See target/rollback-log.ts. */
export type PendingIncrement = (ReplicaPointInTime | { readonly isRollback: true }) & {
  /** Volume IDs in the order of the increment's disk numbers. */
  readonly volumes: readonly string[];
  /** The segments that are not merged yet, in order. Absent if an earlier release has staged the increment in a file. */
  readonly segments?: readonly Segment[];
};

export const readPendingIncrement = (paths: DataPaths, job: string): PendingIncrement | undefined =>
  readReplicaFile(replicaPaths(paths, job).pending);

/** Marks an increment as completely written to disk. From this point on it will be merged, even after a crash. */
export const commitIncrement = (paths: DataPaths, job: string, pending: PendingIncrement): Promise<void> =>
  inDataFolder(
    paths,
    writeFileAtomic(replicaPaths(paths, job).pending, JSON.stringify(pending), { mode: 0o600 }),
  );

export async function dropPendingIncrement(paths: DataPaths, job: string): Promise<void> {
  const { pending, folder } = replicaPaths(paths, job);
  await rm(pending, { force: true });
  await syncFolder(folder);
}
