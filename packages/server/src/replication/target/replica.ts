/**
 * Manages the local replica of another node's guest. Its volumes have the same names as on the source, so the
 * guest's config is also valid here. DATA/replication/JOB contains:
 * - replica.json: the points in time that the volumes correspond to.
 * - increment.json: a committed increment, whose data is on the storages of the volumes. See ../staging/.
 *
 * An increment is merged only after it is complete and on disk, and an interrupted merge is repeated. The
 * volumes therefore always match one point in time, or can be brought to one without the source node.
 */

import { existsSync, readdirSync } from 'node:fs';
import { mkdir, rm } from 'node:fs/promises';
import { withoutBase } from '@ryokan/api/schema/volume-id.ts';
import type { GuestConfigFile } from '../../guests/core/config/config-file.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { describeGuest } from '../../guests/core/set-aside.ts';
import { guestDriver } from '../../guests/drivers.ts';
import { writeFileAtomic } from '../../host/files.ts';
import type { DataPaths } from '../../host/paths.ts';
import type { TaskContext } from '../../tasks/task.ts';
import type { ReplicaSnapshot } from '../../transfer/increment/format.ts';
import { type ReplicationJob, reverseJob } from '../jobs.ts';
import type { ReplicaGuest } from '../protocol.ts';
import { inDataFolder, readReplicaFile, replicaPaths, replicationFolder } from '../replica-files.ts';
import { removeUncommittedData } from '../staging/cleanup.ts';
import { applyPendingIncrement } from '../staging/merge.ts';
import { dropPendingIncrement, type ReplicaPointInTime, readPendingIncrement } from '../staging/pending.ts';
import { LostSegmentError } from '../staging/segment.ts';
import { replicaSnapshots } from './snapshots.ts';
import { removeReplicaCheckpoint, rollBackToReplicaCheckpoint } from './tree-snapshots.ts';

export interface Replica {
  readonly vmid: number;
  /** Absent if an older node created the replica. */
  readonly guest?: ReplicaGuest;
  /** Modification times of a VM's image files after the last run. They reveal writes by anything else. */
  readonly modified?: Readonly<Record<string, string>> | undefined;
  /** IDs of the points in time that the source may use as the base for an increment, newest first. */
  readonly moments: readonly string[];
  /** Volume IDs without the base prefix of linked clones. */
  readonly volumes: readonly string[];
  /**
   * Volumes that do not match a point in time yet. If this field is absent, `moments` decides: all volumes
   * are unfinished if `moments` is empty, and none otherwise.
   */
  readonly unfinished?: readonly string[];
  /**
   * The guest's snapshots that exist on the volumes. Absent if an older node created the replica without
   * snapshots.
   */
  readonly snapshots?: readonly ReplicaSnapshot[];
  /**
   * State of a container's file trees. The state is `syncing` while a run writes to the trees. Snapshots
   * allow an interrupted run to be rolled back.
   */
  readonly trees?: 'syncing' | 'whole';
  /** True once a migration has begun to turn the replica into the guest itself. It stays if the migration fails. */
  readonly isTaken?: boolean;
  /**
   * True if the replica's job or guest disappeared without a removal request. Replication neither overwrites
   * nor removes an orphaned replica. See orphans.ts.
   */
  readonly isOrphaned?: boolean;
}

/**
 * Number of points in time to remember. More than one is needed because the source may have missed the
 * confirmation of a completed run.
 */
const maxPointsInTime = 5;

/** Name of the lock for a replica and its record. A run holds it in the background. */
export const replicaLock = (job: string): string => `replica-${job}`;

export const readReplica = (paths: DataPaths, job: string): Replica | undefined =>
  readReplicaFile<Replica>(replicaPaths(paths, job).replica);

export async function writeReplica(paths: DataPaths, job: string, replica: Replica): Promise<void> {
  const files = replicaPaths(paths, job);
  await inDataFolder(paths, mkdir(files.folder, { recursive: true, mode: 0o700 }));
  await inDataFolder(paths, writeFileAtomic(files.replica, JSON.stringify(replica), { mode: 0o600 }));
}

/**
 * Merges a committed increment into the volumes, and rolls back container trees after an interrupted run.
 * Does nothing if neither is needed.
 */
export async function mergeIncrement(
  services: GuestServices,
  job: string,
  task: Pick<TaskContext, 'signal' | 'undo'>,
): Promise<void> {
  const { paths } = services;
  const pending = readPendingIncrement(paths, job);
  const replica = readReplica(paths, job);
  if (replica?.trees === 'syncing') {
    await rollBackToReplicaCheckpoint(services, job, replica);
    await writeReplica(paths, job, { ...replica, trees: 'whole' });
  } else if (replica?.trees) await removeReplicaCheckpoint(services, job, replica.volumes);
  let loss: LostSegmentError | undefined;
  if (pending && replica) {
    // The writes of an interrupted merge must not be taken for those of another program.
    const merging = { ...replica, modified: undefined };
    if (replica.modified) await writeReplica(paths, job, merging);
    // The name of a volume that was freed in the meantime may belong to another disk now.
    const kept = pending.volumes.filter((volid) => replica.volumes.includes(volid));
    try {
      await applyPendingIncrement(services, job, pending, kept, task);
      if (!('isRollback' in pending)) await writeReplica(paths, job, withPointInTime(merging, pending));
    } catch (error) {
      if (!(error instanceof LostSegmentError)) throw error;
      loss = error;
      await writeReplica(paths, job, { ...merging, moments: [], unfinished: replica.volumes });
    }
  }
  if (pending) await dropPendingIncrement(paths, job);
  await removeUncommittedData(services, job);
  if (loss) throw loss;
}

export const withPointInTime = (
  replica: Replica,
  { moment, snapshots = [] }: ReplicaPointInTime,
): Replica => ({
  ...replica,
  modified: undefined,
  unfinished: [],
  snapshots,
  moments: [moment, ...replica.moments].slice(0, maxPointsInTime),
});

export const isReplicaVolumeComplete = ({ volumes, moments, unfinished }: Replica, volid: string): boolean =>
  volumes.includes(volid) && !(unfinished ?? (moments.length > 0 ? [] : volumes)).includes(volid);

/** Returns the IDs of the jobs that have a complete or partial replica on this node. */
export function localReplicaJobs(paths: DataPaths): string[] {
  const folder = replicationFolder(paths);
  return existsSync(folder) ? readdirSync(folder) : [];
}

/**
 * Marks an up-to-date replica that a migration may write to. If the migration fails, the next
 * replication run repairs the replica.
 */
export async function markReplicaTaken(paths: DataPaths, job: string): Promise<void> {
  const replica = readReplica(paths, job);
  if (replica) await writeReplica(paths, job, { ...replica, modified: undefined, isTaken: true });
}

/** Removes the replica's metadata but keeps its volumes. */
export const removeReplicaMetadata = (paths: DataPaths, job: string): Promise<void> =>
  rm(replicaPaths(paths, job).folder, { recursive: true, force: true });

/**
 * Turns the local volumes into a replica after the guest has migrated to its job's target, and reverses the
 * job. The caller must hold the replica's lock.
 */
export async function becomeReplica(
  { store, paths, settings }: GuestServices,
  job: ReplicationJob,
  moment: string,
  /** The guest's config and volumes as they were on this node. */
  { file, volids }: { readonly file: GuestConfigFile; readonly volids: readonly string[] },
): Promise<void> {
  const volumes = volids.map(withoutBase);
  const driver = guestDriver({ store }, job.vmid);
  const snapshots = replicaSnapshots(driver, file, (volid) => volumes.includes(volid));
  const guest = describeGuest(driver.type, file.properties);
  await writeReplica(paths, job.id, { vmid: job.vmid, guest, moments: [moment], volumes, snapshots });
  const lastSync = Math.floor(Date.now() / 1000);
  const copy = { lastSync, lastTry: lastSync, volumes, uid: guest?.uid };
  // Record this node as the source, because the stored source can be stale after a migration.
  await reverseJob(store, { ...job, source: settings.node }, copy);
}
