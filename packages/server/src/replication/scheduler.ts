/** Runs the replication jobs of this node's guests on schedule, one at a time unless a run is very long. */

import { messageOf } from '@ryokan/api/errors.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import { guestOwner, hasRenamedConfig, lockOf } from '../guests/core/guest-store.ts';
import { every, type Periodic } from '../host/every.ts';
import { guestLockName } from '../tasks/locks.ts';
import { isClusterMember, overdueReason, recordFailure, recordWaiting } from './job-state.ts';
import {
  deleteMarkedJob,
  deleteReplicationJob,
  hasDamagedState,
  nextSync,
  type ReplicationJob,
  replicationJobs,
  replicationState,
} from './jobs.ts';
import { removeUnusedSyncPoints } from './lxc/unused-sync-points.ts';
import { type RunOptions, runLock } from './run.ts';
import { removeAbandonedSegments } from './staging/cleanup.ts';
import { markIfOrphaned, markOrphanedReplicas } from './target/orphans.ts';
import { endReplica } from './target/removal.ts';
import { reportLostVolumes } from './target/report.ts';
import { requestRollback } from './target/rollback-log.ts';

export interface ReplicationSchedulerParts {
  readonly services: GuestServices;
  readonly isOnline: (node: string) => boolean;
  readonly hasQuorum: () => boolean;
  /** Runs a job and resolves when it ends, whether it succeeded or failed. */
  readonly run: (id: string, options?: RunOptions) => Promise<void>;
}

/** Interval between checks for due jobs. */
const pollIntervalMs = 5000;
/** Number of polls between checks of the local replicas, which query their storages. */
const pollsPerReplicaCheck = 3;
/** Number of polls that an overdue job waits before it is reported, because nodes appear offline just after a start. */
const pollsBeforeOverdue = 3;
/** After this time, jobs with other targets no longer wait for a run. Its target may be slow, or its disk may hang. */
const maxTurnMs = 10 * 60_000;

/**
 * A failover must not wait for the runs of other guests. Until it is completed, the guest's disks may lack their last
 * increment, and a new snapshot would be taken for one that the failover has lost.
 */
type Queue = 'failovers' | 'runs';

export class ReplicationScheduler {
  private timer: Periodic | undefined;
  private cleanup: Periodic | undefined;
  private readonly busyQueues = new Set<Queue>();
  /** The targets of the runs that have outlasted their turn. */
  private readonly slowTargets = new Set<string>();
  private isChecking = false;
  private polls = 0;
  /** Number of consecutive polls in which a job was overdue, by job ID. */
  private overduePolls = new Map<string, number>();

  constructor(private readonly parts: ReplicationSchedulerParts) {}

  open(): void {
    // The round does not wait for the poll, which lasts as long as the runs that it starts.
    this.timer = every('the replication scheduler', pollIntervalMs, () => void this.poll());
    const { services, hasQuorum } = this.parts;
    const cleanUp = () => hasQuorum() && removeUnusedSyncPoints(services);
    this.cleanup = every('the removal of unused sync points', pollIntervalMs, cleanUp, {
      log: services.log,
      level: 'warn',
    });
  }

  close(): void {
    void this.timer?.stop();
    void this.cleanup?.stop();
  }

  /** The checks are independent of the runs, because a run can take hours. */
  private async poll(): Promise<void> {
    if (this.parts.hasQuorum())
      await Promise.all([this.runDueJobs('failovers'), this.runDueJobs('runs'), this.check()]);
  }

  private async runDueJobs(queue: Queue): Promise<void> {
    if (this.busyQueues.has(queue)) return;
    this.busyQueues.add(queue);
    const { node } = this.parts.services.settings;
    const due = () =>
      this.due().filter(
        ({ target }) => (target === node ? 'failovers' : 'runs') === queue && !this.slowTargets.has(target),
      );
    try {
      // Check each job again before its turn, because the earlier runs may have taken a long time.
      for (const job of due()) {
        if (!due().some(({ id }) => id === job.id)) continue;
        const run = this.parts.run(job.id, { failoverOnly: queue === 'failovers' });
        await (queue === 'failovers' ? run : this.waitForTurn(run, job.target));
      }
    } catch (error) {
      this.logFailure(error);
    } finally {
      this.busyQueues.delete(queue);
    }
  }

  private waitForTurn(run: Promise<void>, target: string): Promise<void> {
    return new Promise((resolve) => {
      const timer = setTimeout(() => {
        this.slowTargets.add(target);
        resolve();
      }, maxTurnMs).unref();
      void run
        .catch((error: unknown) => this.logFailure(error))
        .finally(() => {
          clearTimeout(timer);
          this.slowTargets.delete(target);
          resolve();
        });
    });
  }

  private logFailure(error: unknown): void {
    this.parts.services.log.warn({ reason: messageOf(error) }, 'replication jobs could not be run');
  }

  private async check(): Promise<void> {
    if (this.isChecking) return;
    this.isChecking = true;
    const { services, isOnline } = this.parts;
    const { store, settings, locks, log } = services;
    const checksReplicas = this.polls++ % pollsPerReplicaCheck === 0;
    const previous = this.overduePolls;
    this.overduePolls = new Map();
    try {
      await markOrphanedReplicas(services);
      for (const job of replicationJobs(store)) {
        const owner = guestOwner(store, job.vmid)?.node;
        try {
          if (owner === settings.node)
            await recordWaiting(store, job, locks.holder(runLock(job.vmid)) !== undefined);
          else if (job.target === settings.node && owner !== undefined && !isOnline(owner))
            await recordWaiting(store, job, false);
          if (owner === settings.node) await this.reportIfOverdue(job, previous.get(job.id) ?? 0);
          else if (job.target !== settings.node) continue;
          else if (owner === undefined) await this.forget(job);
          else if (checksReplicas) {
            await reportLostVolumes(services, job);
            await requestRollback(services, job);
          }
        } catch (error) {
          log.warn({ job: job.id, reason: messageOf(error) }, 'a replication job could not be checked');
        }
      }
      if (checksReplicas) await removeAbandonedSegments(services);
    } catch (error) {
      log.warn({ reason: messageOf(error) }, 'replication jobs could not be checked');
    } finally {
      this.isChecking = false;
    }
  }

  /** Counts a run that is overdue as failed. A job that has failed becomes due again after its retry delay. */
  private async reportIfOverdue(job: ReplicationJob, polls: number): Promise<void> {
    const { services, isOnline } = this.parts;
    const { store, settings, locks } = services;
    if (hasDamagedState(store, job.id)) return;
    const time = nextSync(job, replicationState(store, job.id));
    if (job.target === settings.node || time === undefined || time > Date.now()) return;
    const reason = overdueReason(store, job, isOnline);
    if (!reason || locks.holder(runLock(job.vmid)) !== undefined) return;
    if (polls < pollsBeforeOverdue) this.overduePolls.set(job.id, polls + 1);
    else
      await recordFailure(services, job, reason, {
        lastTry: Math.floor(Date.now() / 1000),
        wasSkipped: true,
      });
  }

  /**
   * Ends a job whose guest no longer exists. The replica is removed only if the job records that the user
   * requested its removal. Without that request, the job waits for a guest whose config was only renamed.
   */
  private async forget({ id, vmid, removal }: ReplicationJob): Promise<void> {
    const { services } = this.parts;
    if (!removal && hasRenamedConfig(services.store, vmid)) return;
    if (removal) await endReplica(services, id, { keep: removal === 'local' });
    else await markIfOrphaned(services, id);
    await (removal ? deleteMarkedJob : deleteReplicationJob)(services.store, id, 'replication');
  }

  private due(): ReplicationJob[] {
    const { services, isOnline } = this.parts;
    const { store, settings, locks } = services;
    const due: { job: ReplicationJob; time: number }[] = [];
    for (const job of replicationJobs(store)) {
      const owner = guestOwner(store, job.vmid);
      if (owner?.node !== settings.node) continue;
      // A run would only wait for the task that is working on the guest, or fail.
      if ([guestLockName(owner.type, job.vmid), runLock(job.vmid)].some((name) => locks.holder(name)))
        continue;
      if (owner.node === job.target) {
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
      if (hasDamagedState(store, job.id)) continue;
      const state = replicationState(store, job.id);
      const time = nextSync(job, state.wasSkipped ? { ...state, lastTry: 0 } : state);
      const canRun = isOnline(job.target) || (job.removal && !isClusterMember(store, job.target));
      if (time !== undefined && time <= Date.now() && canRun) due.push({ job, time });
    }
    return due.sort((a, b) => a.time - b.time).map(({ job }) => job);
  }
}
