/**
 * The copy of another node's guest. Its volumes have the names that they have there, so that the guest's configuration holds
 * here, too. In DATA/replication/JOB:
 *
 *     replica.json     which moments the volumes show
 *     increment        what has changed since, for all disks; whole as soon as `increment.json` is there
 *     increment.json   to which disks it belongs
 *
 * An increment is merged into the volumes when it is whole and on disk, and again when that was interrupted: so they show one moment, or
 * can be brought there without the other node.
 */
import { createReadStream, existsSync, readdirSync } from 'node:fs';
import { mkdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { withoutBase } from '@ryokan/api/schema/volume-id.ts';
import type { GuestConfigFile } from '../../guests/core/config/config-file.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { guestOwner } from '../../guests/core/guest-store.ts';
import { removeIfThere } from '../../guests/core/owned-volumes.ts';
import { kindOf } from '../../guests/guest-kinds.ts';
import { readTextIfPresent, writeFileAtomic } from '../../host/files.ts';
import type { DataPaths } from '../../host/paths.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { ByteReader } from '../../util/byte-reader.ts';
import { readRecords } from '../increment.ts';
import { type ReplicationJob, reverseJob } from '../jobs.ts';
import { applyIncrement } from './apply-increment.ts';
import { type ReplicaSnapshot, replicaSnapshots } from './snapshots.ts';
import { forgetState, takeBackState } from './tree-snapshots.ts';

export interface Replica {
  readonly vmid: number;
  /** Ids of the moments that the other node may count its changes from, the newest first. */
  readonly moments: readonly string[];
  /** Volume ids, without the bases of linked clones. */
  readonly volumes: readonly string[];
  /** Volumes that do not show a moment yet. Absent: all of them, unless there are moments. */
  readonly unfinished?: readonly string[];
  /** The guest's snapshots, as the volumes have them. Absent: an older node has made the copy, without any. */
  readonly snapshots?: readonly ReplicaSnapshot[];
  /** Of a container: `syncing` while a run writes to its trees, which snapshots can take back. */
  readonly trees?: 'syncing' | 'whole';
  /** A migration is making the guest itself of it, and writes to it. */
  readonly isTaken?: boolean;
  /** Its job or guest disappeared without a removal request. Replication neither overwrites nor removes it: orphans.ts. */
  readonly isOrphaned?: boolean;
}

/** How many earlier moments are remembered: the other node may not have heard that a copy was completed. */
const rememberedMoments = 5;

interface ReplicaMoment {
  readonly moment: string;
  readonly snapshots?: readonly ReplicaSnapshot[];
}

interface PendingIncrement extends ReplicaMoment {
  /** In the order of its disk numbers. */
  readonly volumes: readonly string[];
}

const replicationFolder = (paths: DataPaths): string => join(paths.root, 'replication');

export function replicaPaths(paths: DataPaths, job: string) {
  const folder = join(replicationFolder(paths), job);
  return {
    folder,
    replica: join(folder, 'replica.json'),
    increment: join(folder, 'increment'),
    pending: join(folder, 'increment.json'),
  };
}

const read = <T>(path: string): T | undefined => {
  const text = readTextIfPresent(path);
  return text === undefined ? undefined : (JSON.parse(text) as T);
};

export const readReplica = (paths: DataPaths, job: string): Replica | undefined =>
  read<Replica>(replicaPaths(paths, job).replica);

export async function writeReplica(paths: DataPaths, job: string, replica: Replica): Promise<void> {
  const files = replicaPaths(paths, job);
  await mkdir(files.folder, { recursive: true, mode: 0o700 });
  await writeFileAtomic(files.replica, JSON.stringify(replica), { mode: 0o600 });
}

/** All of an increment is on disk: from now on it is going to be merged, whatever happens. */
export async function commitIncrement(
  paths: DataPaths,
  job: string,
  pending: PendingIncrement,
): Promise<void> {
  await writeFileAtomic(replicaPaths(paths, job).pending, JSON.stringify(pending), { mode: 0o600 });
}

/** Merges a whole increment into the volumes, and takes back what a broken run has done to trees. No error when there is none. */
export async function mergeIncrement(
  services: GuestServices,
  job: string,
  task: Pick<TaskContext, 'signal' | 'undo'>,
): Promise<void> {
  const { paths } = services;
  const files = replicaPaths(paths, job);
  const pending = read<PendingIncrement>(files.pending);
  const replica = readReplica(paths, job);
  if (replica?.trees === 'syncing') {
    await takeBackState(services, job, replica.volumes, replica.snapshots ?? []);
    await writeReplica(paths, job, { ...replica, trees: 'whole' });
  } else if (replica?.trees) await forgetState(services, job, replica.volumes);
  if (pending && replica) {
    const parts = readRecords(new ByteReader(createReadStream(files.increment)));
    await applyIncrement(services, pending.volumes, parts, task);
    await writeReplica(paths, job, withMoment(replica, pending));
  }
  await rm(files.pending, { force: true });
  await rm(files.increment, { force: true });
}

export const withMoment = (replica: Replica, { moment, snapshots = [] }: ReplicaMoment): Replica => ({
  ...replica,
  unfinished: [],
  snapshots,
  moments: [moment, ...replica.moments].slice(0, rememberedMoments),
});

export const isWhole = ({ volumes, moments, unfinished }: Replica, volid: string): boolean =>
  volumes.includes(volid) && !(unfinished ?? (moments.length > 0 ? [] : volumes)).includes(volid);

/** Ids of the jobs of which this node has a copy, or a part of one. */
export function replicasHere(paths: DataPaths): string[] {
  const folder = replicationFolder(paths);
  return existsSync(folder) ? readdirSync(folder) : [];
}

/** A migration begins to write to a copy that is up to date. When it fails, the next run mends that. */
export async function takeReplica(paths: DataPaths, job: string): Promise<void> {
  const replica = readReplica(paths, job);
  if (replica) await writeReplica(paths, job, { ...replica, isTaken: true });
}

/** The volumes stay. */
export const forgetReplica = (paths: DataPaths, job: string): Promise<void> =>
  rm(replicaPaths(paths, job).folder, { recursive: true, force: true });

/** The guest has moved to the target of its job: what it leaves here is a copy of that moment, and the job goes in the other direction. */
export async function becomeReplica(
  { store, paths, locks, settings }: GuestServices,
  job: ReplicationJob,
  moment: string,
  /** As it was here. */
  { file, volids }: { readonly file: GuestConfigFile; readonly volids: readonly string[] },
): Promise<void> {
  const volumes = volids.map(withoutBase);
  const snapshots = replicaSnapshots(kindOf({ store }, job.vmid), file, (volid) => volumes.includes(volid));
  await locks.with(`replica-${job.id}`, async () => {
    await writeReplica(paths, job.id, { vmid: job.vmid, moments: [moment], volumes, snapshots });
    const lastSync = Math.floor(Date.now() / 1000);
    // The recorded source is stale after a migration via a third node, and would leave this replica without a job.
    await reverseJob(store, { ...job, source: settings.node }, { lastSync, lastTry: lastSync, volumes });
  });
}

/**
 * Removes a replica with its volumes; call it only at the user's request. A replica that has become the guest stays until the
 * guest starts (promote.ts). An orphaned replica stays too, because the request concerns a later job with the same ID.
 */
export async function removeReplica(services: GuestServices, job: string): Promise<void> {
  const { paths, store, settings } = services;
  const replica = readReplica(paths, job);
  if (replica?.isOrphaned) return;
  if (replica && guestOwner(store, replica.vmid)?.node === settings.node) return;
  if (replica?.trees) await forgetState(services, job, replica.volumes);
  for (const volid of replica?.volumes ?? []) await removeIfThere(services, volid);
  await forgetReplica(paths, job);
}
