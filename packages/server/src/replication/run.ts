/** Runs a replication job once, stores its state for the next run, and reports failures. */

import { messageOf, RyokanError, textOf } from '@ryokan/api/errors.ts';
import { msg, withTexts } from '@ryokan/api/text.ts';
import { callNode } from '../cluster/rpc/node-calls.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import { assertGuestUnlocked, guestOwner } from '../guests/core/guest-store.ts';
import { type LockedGuest, withLockedGuest } from '../guests/guest.ts';
import { notify } from '../notifications/outbox.ts';
import type { TaskContext } from '../tasks/task.ts';
import {
  deleteReplicationJob,
  noState,
  type ReplicationJob,
  replicationJobs,
  replicationState,
  requireReplicationJob,
  reverseJob,
  writeReplicationState,
} from './jobs.ts';
import { sendReplica } from './source/send.ts';
import { promoteReplica } from './target/promote.ts';

/**
 * Number of consecutive failures between notifications. The first failure in a series always triggers a
 * notification.
 */
const failuresPerReport = 10;

export async function runReplication(services: GuestServices, id: string, task: TaskContext): Promise<void> {
  const { store, settings: nodeSettings } = services;
  const job = requireReplicationJob(store, id);
  if (job.removal) return removeCopy(services, job, task);
  const owner = guestOwner(store, job.vmid);
  if (owner?.node !== nodeSettings.node)
    throw new RyokanError(
      'state',
      msg(
        'replication.notHere',
      )`Guest ${job.vmid} of replication job '${id}' is not on node '${nodeSettings.node}'`,
    );
  if (job.target === nodeSettings.node) return completeFailover(services, job, task);
  const previous = replicationState(store, id);
  const begin = Date.now();
  const { upid } = task;
  const runInfo = () => ({
    lastTry: Math.floor(begin / 1000),
    duration: (Date.now() - begin) / 1000,
    upid,
    ...(previous.formerNode === undefined ? {} : { formerNode: previous.formerNode }),
  });
  try {
    const result = await withLockedGuest(services, job.vmid, task, async (guest) => {
      await promoteReplica(services, job.vmid, task);
      assertGuestUnlocked(guest.config.properties, guest.driver.type);
      return sendReplica(services, guest, job, previous, task);
    });
    await writeReplicationState(store, id, { ...noState, ...result, ...runInfo() });
  } catch (error) {
    const { unchanged: _unchanged, texts: _texts, ...kept } = previous;
    const failures = previous.failures + 1;
    const errorFields = withTexts({ error: textOf(error) });
    await writeReplicationState(store, id, { ...kept, ...runInfo(), failures, ...errorFields });
    if (failures % failuresPerReport === 1) await report(services, job, failures, messageOf(error));
    throw error;
  }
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
      msg(
        'replication.reversed',
      )`guest ${vmid} continues on this node. Job '${id}' copies it to node '${job.source ?? '-'}' from now on`,
    );
  });
}

/**
 * Updates the replica on the node that a guest is about to migrate to. The replica can no longer be used for
 * failover afterward, because the migration writes to it.
 */
export async function updateForMigration(
  services: GuestServices,
  guest: LockedGuest,
  job: ReplicationJob,
  task: TaskContext,
): Promise<void> {
  const { store } = services;
  const state = replicationState(store, job.id);
  const { volumes } = await sendReplica(services, guest, job, state, task);
  const { unchanged: _unchanged, ...kept } = state;
  // Reset the timestamps, so that the job runs again immediately if the migration fails.
  await writeReplicationState(store, job.id, { ...kept, volumes, lastSync: 0, lastTry: 0 });
}

async function removeCopy(services: GuestServices, job: ReplicationJob, task: TaskContext): Promise<void> {
  const { id, target, removal } = job;
  // The guest has moved to the target node, so there is no replica to remove.
  if (target === services.settings.node) return deleteReplicationJob(services.store, id, task.user);
  const keep = removal === 'local';
  const path = `/nodes/${target}/replication/${id}/arrival${keep ? '?keep=1' : ''}`;
  // Older nodes always respond with null.
  const result = await callNode<{ kept: boolean } | null>(
    services,
    target,
    { method: 'DELETE', path },
    task.signal,
  );
  if (result?.kept)
    task.warn(
      msg(
        'replication.copyKept',
      )`The copy of guest ${job.vmid} on node '${target}' was kept because it may be the last copy of its data. If you no longer need it, remove its volumes there with 'pvesm free'`,
    );
  else if (!keep)
    task.log(msg('replication.removed')`removed the copy of guest ${job.vmid} on node '${target}'`);
  await deleteReplicationJob(services.store, id, task.user);
}

async function report(
  services: GuestServices,
  { id, vmid, target }: ReplicationJob,
  failures: number,
  problem: string,
): Promise<void> {
  const { node } = services.settings;
  const { lastSync } = replicationState(services.store, id);
  const last = lastSync === 0 ? 'never' : new Date(lastSync * 1000).toLocaleString('sv-SE');
  await notify(services, {
    severity: 'error',
    time: Date.now(),
    fields: { type: 'replication', hostname: node, 'job-id': id },
    subject: `Replication Job: ${id} failed`,
    text: [
      `Replication job '${id}' of guest ${vmid} from node '${node}' to '${target}' failed (${failures} in a row).`,
      `Last successful run: ${last}`,
      '',
      problem,
      '',
      'It is repeated after 5 to 30 minutes.',
      '',
    ].join('\n'),
  });
}
