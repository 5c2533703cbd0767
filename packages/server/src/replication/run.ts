/** Runs a replication job once, stores its state for the next run, and reports failures. */

import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { replicaRemove } from '@ryokan/api/methods/migration/replication.ts';
import { msg } from '@ryokan/api/text.ts';
import { clusterClient } from '../cluster/rpc/cluster-client.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import { assertGuestUnlocked, guestOwner, updateGuestConfigFile } from '../guests/core/guest-store.ts';
import { epochOf } from '../guests/core/ha-start.ts';
import { identityOf, withUid } from '../guests/core/identity.ts';
import { type LockedGuest, withLockedGuest } from '../guests/guest.ts';
import type { TaskContext } from '../tasks/task.ts';
import { backgroundRun, GaveWayError } from './give-way.ts';
import { changeReplicationState, isClusterMember, recordFailure, setJobSource } from './job-state.ts';
import {
  deleteMarkedJob,
  noState,
  type ReplicationJob,
  replicationJobs,
  replicationState,
  requireReplicationJob,
  reverseJob,
} from './jobs.ts';
import { sendReplica } from './source/send.ts';
import { promoteReplica } from './target/promote.ts';

/** Name of the lock that makes the runs of one guest wait for each other instead of giving way. */
export const runLock = (vmid: number): string => `replication-${vmid}`;
const runLockTimeoutMs = 24 * 3600_000;

export interface RunOptions {
  /** Only completes a failover. The scheduler sets it, so that the next failover does not wait for a copy. */
  readonly failoverOnly?: boolean | undefined;
}

export async function runReplication(
  services: GuestServices,
  id: string,
  task: TaskContext,
  options: RunOptions = {},
): Promise<void> {
  const job = requireReplicationJob(services.store, id);
  if (job.removal) return removeCopy(services, job, task);
  await services.locks.with(runLock(job.vmid), () => runJob(services, id, task, options), {
    timeout: runLockTimeoutMs,
    isRunLock: true,
    signal: task.signal,
  });
}

async function runJob(
  services: GuestServices,
  id: string,
  task: TaskContext,
  options: RunOptions,
): Promise<void> {
  const { store, settings } = services;
  const job = requireReplicationJob(store, id);
  if (job.removal) return removeCopy(services, job, task);
  const isHere = () => guestOwner(store, job.vmid)?.node === settings.node;
  if (!isHere())
    throw new RyokanError(
      'state',
      msg`[replication.notHere] guest ${job.vmid} of replication job '${id}' is not on node '${settings.node}'`,
    );
  await setJobSource(store, job.vmid, settings.node);
  if (job.target === settings.node) {
    await completeFailover(services, job, task);
    // The job keeps its target if the guest's former node is unknown.
    const isReversed = requireReplicationJob(store, id).target !== settings.node;
    return isReversed ? runJob(services, id, task, options) : undefined;
  }
  if (options.failoverOnly) return;
  const begin = Date.now();
  try {
    await withLockedGuest(services, job.vmid, task, (guest) => prepareGuest(services, guest, task));
    const { onWanted, run } = backgroundRun(task);
    const sync = (guest: LockedGuest) => run((task) => syncReplica(services, guest, job, task));
    await withLockedGuest(services, job.vmid, task, sync, { onWanted });
  } catch (error) {
    if (error instanceof GaveWayError)
      await changeReplicationState(store, job, (state) => ({ ...state, lastTry: 0 }));
    else if (isHere()) await recordFailure(services, job, textOf(error), runInfo(begin, task));
    throw error;
  }
}

/** The steps of a run that change the guest's config. */
async function prepareGuest(services: GuestServices, guest: LockedGuest, task: TaskContext): Promise<void> {
  await promoteReplica(services, guest.vmid, task);
  const present = guest.config.properties;
  assertGuestUnlocked(present, guest.driver.type);
  // A config that was written to /etc/pve gets its uid here, in time for the replica to carry it.
  const properties = withUid(present);
  if (identityOf(properties).uid !== identityOf(present).uid)
    await updateGuestConfigFile(services, guest.vmid, 'replication', (file) => ({ ...file, properties }));
}

const runInfo = (begin: number, { upid }: TaskContext) => ({
  lastTry: Math.floor(begin / 1000),
  duration: (Date.now() - begin) / 1000,
  upid,
});

/** Brings the replica up to date and records the result that the target has confirmed. */
export async function syncReplica(
  services: GuestServices,
  guest: LockedGuest,
  job: ReplicationJob,
  task: TaskContext,
): Promise<void> {
  const begin = Date.now();
  const previous = replicationState(services.store, job.id);
  const wasRunning = guest.isRunning();
  // The shutdown of the node waits for a final run, so the rate limit does not apply to it.
  const rate = previous.lacksFinalRun && !wasRunning ? undefined : job.rate;
  const stopped = wasRunning ? {} : { stoppedEpoch: epochOf(services.store, job.vmid) };
  const result = await sendReplica(services, guest, { ...job, rate }, previous, task);
  await changeReplicationState(services.store, job, ({ formerNode, lacksFinalRun }) => ({
    ...noState,
    ...result,
    ...stopped,
    ...runInfo(begin, task),
    ...(formerNode === undefined ? {} : { formerNode }),
    // If the guest powered itself off and the run still completed, the replica lacks its last writes.
    ...(lacksFinalRun && wasRunning && !guest.isRunning() ? { lacksFinalRun, lastTry: 0 } : {}),
  }));
}

/**
 * Completes a failover of the guest to this node, unless the scheduler has done so. A migration needs this first.
 * Otherwise it would copy disks that lack their last increment, and leave two jobs with this node as their target.
 */
export async function completePendingFailover(
  services: GuestServices,
  vmid: number,
  task: TaskContext,
): Promise<void> {
  for (const job of replicationJobs(services.store))
    if (job.vmid === vmid && job.target === services.settings.node && !job.removal)
      await completeFailover(services, job, task);
}

/**
 * Completes a failover by adopting the local replica as the guest. The job is then reversed to replicate to
 * the guest's former node.
 */
async function completeFailover(
  services: GuestServices,
  { id, vmid }: ReplicationJob,
  task: TaskContext,
): Promise<void> {
  await withLockedGuest(services, vmid, task, async () => {
    const { store, settings } = services;
    // Read the job again. A migration may have held the lock first and already reversed the job.
    const job = replicationJobs(store).find((candidate) => candidate.id === id);
    if (job?.target !== settings.node || guestOwner(store, vmid)?.node !== settings.node) return;
    try {
      await promoteReplica(services, vmid, task);
    } finally {
      // Reverse the job even if adoption failed. The next run and every start of the guest retry the
      // adoption.
      await reverseJob(store, job);
    }
    task.log(
      msg`[replication.reversed] guest ${vmid} continues on this node. Job '${id}' copies it to node '${job.source ?? '-'}' from now on`,
    );
  });
}

async function removeCopy(services: GuestServices, job: ReplicationJob, task: TaskContext): Promise<void> {
  const { id, target, removal } = job;
  // There is no replica to remove if the guest has moved to the target node, or if that node has left the cluster.
  if (target === services.settings.node || !isClusterMember(services.store, target))
    return deleteMarkedJob(services.store, id, task.user);
  const keep = removal === 'local';
  const client = clusterClient(services, { signal: task.signal });
  const result = await client.send(target, replicaRemove, { node: target, id, ...(keep ? { keep } : {}) });
  if (result?.kept)
    task.warn(
      msg`[replication.copyKept] The copy of guest ${job.vmid} on node '${target}' was kept because it may be the last copy of its data. If you no longer need it, remove its volumes there with 'pvesm free'`,
    );
  else if (!keep)
    task.log(msg`[replication.removed] removed the copy of guest ${job.vmid} on node '${target}'`);
  await deleteMarkedJob(services.store, id, task.user);
}
