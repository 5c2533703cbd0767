/** Replicates HA guests once more after a node shutdown has stopped them, so that a failover loses no writes. */
import { setTimeout as sleep } from 'node:timers/promises';
import { messageOf } from '@ryokan/api/errors.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import { guestOwner } from '../guests/core/guest-store.ts';
import { haGuests } from '../guests/core/ha-start.ts';
import { isGuestRunning } from '../guests/drivers.ts';
import { changeReplicationState } from './job-state.ts';
import { type ReplicationJob, replicationJobs, replicationState } from './jobs.ts';
import type { ReplicationSchedulerParts } from './scheduler.ts';

export class FinalRuns {
  private runs: Promise<true> | undefined;

  constructor(private readonly parts: ReplicationSchedulerParts) {}

  /** Starts the runs unless they are in progress. Resolves to true when they have ended, or to false after the timeout. */
  async finish(timeoutMs: number): Promise<boolean> {
    const { services, hasQuorum } = this.parts;
    // Without quorum, nothing can be recorded.
    if (!this.runs && !hasQuorum()) return true;
    this.runs ??= runFinalReplications(this.parts)
      .catch((error: unknown) =>
        services.log.warn({ reason: messageOf(error) }, 'the final replication failed'),
      )
      .then(() => true);
    const isDone = await Promise.race([this.runs, sleep(timeoutMs, false, { ref: false })]);
    if (isDone) this.runs = undefined;
    return isDone;
  }
}

/**
 * Marks the replicas of this node's stopped HA guests as outdated until their next run, and returns their jobs. A
 * guest whose run fails or is cut short then waits for its node instead of failing over. Guests that are still
 * running are skipped, because HA has frozen them on this node.
 */
export async function markFinalRunsDue({
  store,
  paths,
  settings,
}: Pick<GuestServices, 'store' | 'paths' | 'settings'>): Promise<ReplicationJob[]> {
  const jobs = replicationJobs(store).filter(
    ({ id, vmid }) =>
      guestOwner(store, vmid)?.node === settings.node &&
      haGuests(store).has(vmid) &&
      !isGuestRunning(paths, vmid) &&
      replicationState(store, id).lastSync > 0,
  );
  for (const job of jobs)
    await changeReplicationState(store, job, (state) => ({ ...state, lacksFinalRun: true, lastTry: 0 }));
  return jobs;
}

async function runFinalReplications({ services, isOnline, run }: ReplicationSchedulerParts): Promise<void> {
  for (const { id, target, isDisabled, removal } of await markFinalRunsDue(services))
    if (!isDisabled && !removal && isOnline(target) && replicationState(services.store, id).lacksFinalRun)
      await run(id);
}
