/** Runs the replication jobs of this node's guests on schedule, one at a time. */
import { messageOf } from '@ryokan/api/errors.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import { guestOwner, lockOf } from '../guests/core/guest-store.ts';
import { guarded } from '../host/unexpected-errors.ts';
import {
  deleteReplicationJob,
  nextSync,
  type ReplicationJob,
  replicationJobs,
  replicationState,
} from './jobs.ts';
import { markIfOrphaned, markOrphanedReplicas } from './target/orphans.ts';
import { removeReplica, removeReplicaMetadata } from './target/replica.ts';

export interface ReplicationSchedulerParts {
  readonly services: GuestServices;
  readonly isOnline: (node: string) => boolean;
  readonly hasQuorum: () => boolean;
  /** Runs a job and resolves when it ends, whether it succeeded or failed. */
  readonly run: (id: string) => Promise<void>;
}

/** Interval between checks for due jobs. */
const pollIntervalMs = 5000;

export class ReplicationScheduler {
  private timer: NodeJS.Timeout | undefined;
  private isBusy = false;

  constructor(private readonly parts: ReplicationSchedulerParts) {}

  open(): void {
    const poll = guarded('the replication scheduler', () => void this.poll());
    this.timer = setInterval(poll, pollIntervalMs);
  }

  close(): void {
    clearInterval(this.timer);
  }

  private async poll(): Promise<void> {
    const { services, hasQuorum } = this.parts;
    if (this.isBusy || !hasQuorum()) return;
    this.isBusy = true;
    try {
      await markOrphanedReplicas(services);
      for (const job of this.due()) await this.parts.run(job.id);
    } catch (error) {
      services.log.warn({ reason: messageOf(error) }, 'replication jobs could not be run');
    } finally {
      this.isBusy = false;
    }
  }

  /**
   * Ends a job whose guest no longer exists. The replica is removed only if the job records that the user
   * requested its removal.
   */
  private forget({ id, removal }: ReplicationJob): void {
    const { services } = this.parts;
    const settleReplica = () => {
      if (removal === 'full') return removeReplica(services, id);
      return removal === 'local' ? removeReplicaMetadata(services.paths, id) : markIfOrphaned(services, id);
    };
    settleReplica()
      .then(() => deleteReplicationJob(services.store, id, 'replication'))
      .catch((error: unknown) =>
        services.log.warn(
          { job: id, reason: messageOf(error) },
          'the copy of a removed guest is still there',
        ),
      );
  }

  private due(): ReplicationJob[] {
    const { services, isOnline } = this.parts;
    const { store, settings } = services;
    const due: { job: ReplicationJob; time: number }[] = [];
    for (const job of replicationJobs(store)) {
      const owner = guestOwner(store, job.vmid)?.node;
      if (owner === undefined && job.target === settings.node) this.forget(job);
      if (owner !== settings.node) continue;
      if (owner === job.target) {
        // The job cannot be reversed, because the guest's former node is unknown.
        if (job.source === undefined && job.isDisabled && !job.removal) continue;
        // The guest has failed over to its replica. The run adopts the replica and reverses the job.
        due.push({ job, time: 0 });
        continue;
      }
      // Skip a guest that is locked for a backup or migration, because the run would only fail and send a
      // notification. Also, a migration may still need the replica of a job that is marked for removal (see
      // migration/replica.ts).
      if (['backup', 'migrate'].includes(lockOf(services, job.vmid) ?? '')) continue;
      const time = nextSync(job, replicationState(store, job.id));
      if (time !== undefined && time <= Date.now() && isOnline(job.target)) due.push({ job, time });
    }
    return due.sort((a, b) => a.time - b.time).map(({ job }) => job);
  }
}
