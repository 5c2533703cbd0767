/** Replicates HA guests once more after a node shutdown has stopped them, so that a failover loses no writes. */
import { setTimeout as sleep } from 'node:timers/promises';
import { messageOf } from '@ryokan/api/errors.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import { guestOwner } from '../guests/core/guest-store.ts';
import { epochOf, haGuests } from '../guests/core/ha-start.ts';
import { isGuestRunning } from '../guests/drivers.ts';
import { changeReplicationState } from './job-state.ts';
import { type ReplicationJob, replicationJobs, replicationState } from './jobs.ts';
import type { ReplicationSchedulerParts } from './scheduler.ts';

export class FinalRuns {
  private runs: Promise<true> | undefined;
  /** The guest's epoch at the time when each job was last marked. */
  private readonly markedEpochs = new Map<string, number>();

  constructor(private readonly parts: ReplicationSchedulerParts) {}

  /** Starts the runs unless they are in progress. Resolves to true when they have ended, or to false after the timeout. */
  async finish(timeoutMs: number): Promise<boolean> {
    const { services, hasQuorum } = this.parts;
    // Without quorum, nothing can be recorded.
    if (!this.runs && !hasQuorum()) return true;
    this.runs ??= this.runAll()
      .catch((error: unknown) =>
        services.log.warn({ reason: messageOf(error) }, 'the final replication failed'),
      )
      .then(() => true);
    const isDone = await Promise.race([this.runs, sleep(timeoutMs, false, { ref: false })]);
    if (isDone) this.runs = undefined;
    return isDone;
  }

  private async runAll(): Promise<void> {
    const { services, isOnline, run } = this.parts;
    const { store } = services;
    const jobs = jobsOfStoppedGuests(services);
    // A cluster shutdown announces itself again when the machine powers off, and the targets are gone by then.
    // A replica is still complete if its guest has not been started since.
    for (const job of jobs) {
      const epoch = epochOf(store, job.vmid);
      if (this.markedEpochs.get(job.id) !== epoch) await markDue(store, job);
      this.markedEpochs.set(job.id, epoch);
    }
    for (const { id, target, isDisabled, removal } of jobs)
      if (!isDisabled && !removal && isOnline(target) && replicationState(store, id).lacksFinalRun)
        await run(id);
  }
}

type NodeServices = Pick<GuestServices, 'store' | 'paths' | 'settings'>;

/**
 * Marks the replicas of this node's stopped HA guests as outdated until their next run. A guest whose run fails or
 * is cut short then waits for its node instead of failing over.
 */
export async function markFinalRunsDue(services: NodeServices): Promise<void> {
  for (const job of jobsOfStoppedGuests(services)) await markDue(services.store, job);
}

const markDue = (store: NodeServices['store'], job: ReplicationJob) =>
  changeReplicationState(store, job, (state) => ({ ...state, lacksFinalRun: true, lastTry: 0 }));

/** Guests that are still running are skipped, because HA has frozen them on this node. */
export const jobsOfStoppedGuests = ({ store, paths, settings }: NodeServices): ReplicationJob[] =>
  replicationJobs(store).filter(
    ({ id, vmid }) =>
      guestOwner(store, vmid)?.node === settings.node &&
      haGuests(store).has(vmid) &&
      !isGuestRunning(paths, vmid) &&
      replicationState(store, id).lastSync > 0,
  );
