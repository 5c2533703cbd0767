/**
 * Records the old content of the blocks that a live migration overwrites in a replica. The log is a committed increment
 * that is still growing, so `mergeIncrement` restores the replica if the migration does not complete.
 */
import type { GuestServices } from '../../guests/core/guest-services.ts';
import type { DataPaths } from '../../host/paths.ts';
import type { IncrementRecord } from '../../transfer/increment/format.ts';
import { changeReplicationState } from '../job-state.ts';
import type { ReplicationJob } from '../jobs.ts';
import { stagingMark } from '../staging/cleanup.ts';
import { commitIncrement, dropPendingIncrement, readPendingIncrement } from '../staging/pending.ts';
import type { StagingTask } from '../staging/segment.ts';
import { StagedIncrement, type StagedReplica } from '../staging/staged-increment.ts';

export class RollbackLog {
  private readonly queued: IncrementRecord[] = [];
  /** Stays rejected after a failure, because nothing may follow an incomplete record. */
  private written = Promise.resolve();
  private committedSegments = 0;
  private hasEnded = false;

  private constructor(
    private readonly paths: DataPaths,
    private readonly replica: StagedReplica,
    private readonly staged: StagedIncrement,
  ) {}

  /** The caller must hold the replica's lock and have merged the last increment. */
  static async open(
    services: GuestServices,
    replica: StagedReplica,
    task: StagingTask,
  ): Promise<RollbackLog> {
    const log = new RollbackLog(services.paths, replica, new StagedIncrement(services, replica, task));
    try {
      // The first write may come while the guest is paused, and must not wait for a new volume.
      await log.staged.prepare();
      await log.commitNewSegments();
    } catch (error) {
      await log.close();
      throw error;
    }
    return log;
  }

  /** Resolves when the record is on disk. Concurrent calls share one flush. */
  add(record: IncrementRecord): Promise<void> {
    // A new segment would commit a discarded log again.
    if (this.hasEnded) return Promise.reject(new Error('the rollback log has ended'));
    if (this.queued.length === 0) this.written = this.written.then(() => this.writeQueued());
    this.queued.push(record);
    return this.written;
  }

  /** Must be awaited before the guest uses the volumes. A log that returned after a power loss would damage them. */
  async discard(): Promise<void> {
    await this.end();
    await dropPendingIncrement(this.paths, this.replica.job);
  }

  /** Frees the space of a discarded log, which can be slow. */
  async close(): Promise<void> {
    await this.end();
    await this.staged.close();
  }

  private async end(): Promise<void> {
    this.hasEnded = true;
    await this.written.catch(() => {});
  }

  private async writeQueued(): Promise<void> {
    for (const record of this.queued.splice(0)) await this.staged.add(record);
    await this.staged.flush();
    await this.commitNewSegments();
  }

  private async commitNewSegments(): Promise<void> {
    const { segments } = this.staged;
    if (segments.length === this.committedSegments) return;
    const { job, volids: volumes } = this.replica;
    await commitIncrement(this.paths, job, { isRollback: true, volumes, segments });
    this.committedSegments = segments.length;
  }
}

/** Makes the job due if a failed migration has left its log here. The run applies the log and frees its space. */
export async function requestRollback(
  { paths, store, locks }: GuestServices,
  job: ReplicationJob,
): Promise<void> {
  const pending = readPendingIncrement(paths, job.id);
  if (!pending || !('isRollback' in pending) || locks.isMarked?.(stagingMark(job.id))) return;
  // A job that has failed is repeated anyway, after its delay.
  await changeReplicationState(store, job, (state) =>
    state.failures === 0 && state.lastTry !== 0 ? { ...state, lastTry: 0 } : undefined,
  );
}
