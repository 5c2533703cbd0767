/** Determines which jobs back up a guest, and when its next backup is due. */
import { readUserConfig } from '../../../access/access-documents.ts';
import { poolOf } from '../../../access/pools.ts';
import { type Section, sectionValue } from '../../../config-store/documents/section-document.ts';
import type { ConfigStore } from '../../../config-store/store.ts';
import { isEnabled, isUpcoming, jobs, nextRun } from '../../../tasks/jobs/jobs.ts';
import { type Candidate, jobSectionType, selectionIn, selectionOf } from '../../core/job-selection.ts';

/** Time that a job may take to reach a guest and back it up. */
const graceMs = 6 * 3600_000;
/** Nodes in different time zones may disagree by some hours about the time in the name of a backup. */
const maxLeadMs = 6 * 3600_000;

export interface GuestJobs {
  /** The jobs that will back up the guest: those that are enabled and have a next run. */
  readonly jobs: readonly Section[];
  /** Omits the jobs with a `dumpdir`, whose backups are neither recorded nor listed. */
  readonly trackedJobs: readonly Section[];
  readonly jobGap: 'no-job' | 'job-disabled' | undefined;
  /** True if the only jobs that name the guest are limited to other nodes. */
  readonly hasLeftJobNode: boolean;
}

/** The backup jobs at one point in time. Guests share many of the calculations. */
export class BackupSchedule {
  private readonly dueTimes = new Map<string, number>();
  private readonly users;
  private readonly entries;

  constructor(
    readonly store: ConfigStore,
    private readonly nowMs = Date.now(),
  ) {
    this.users = readUserConfig(store);
    this.entries = jobs(store, jobSectionType).map((job) => {
      const selection = selectionIn(job);
      const isOn = isEnabled(job) && sectionValue(job, 'test-only') !== '1';
      let willRun: boolean | undefined;
      return {
        job,
        isOn,
        // The request for one guest needs the schedules of only its own jobs.
        willRun: () => (willRun ??= isOn && isUpcoming(nextRun(job, nowMs), nowMs)),
        selects: selectionOf(selection),
        names: selectionOf(selection.node && selection.vmid ? { ...selection, node: undefined } : {}),
      };
    });
  }

  jobsOf(guest: Candidate): GuestJobs {
    const candidate = { ...guest, pool: guest.pool ?? poolOf(this.users, guest.vmid) };
    const selecting = this.entries.filter(({ selects }) => selects(candidate));
    const own = selecting.filter(({ willRun }) => willRun()).map(({ job }) => job);
    const gap = selecting.length > 0 ? 'job-disabled' : 'no-job';
    return {
      jobs: own,
      trackedJobs: own.filter((job) => !sectionValue(job, 'dumpdir')),
      jobGap: selecting.some(({ isOn }) => isOn) ? undefined : gap,
      hasLeftJobNode:
        own.length === 0 && this.entries.some(({ willRun, names }) => names(candidate) && willRun()),
    };
  }

  /** Returns the first run of any of the jobs after a time, in ms since the epoch. */
  dueAfter(own: readonly Section[], afterMs: number): number {
    const dueOf = (job: Section) => {
      const key = `${job.id} ${afterMs}`;
      const due = this.dueTimes.get(key) ?? nextRun(job, afterMs) ?? Number.POSITIVE_INFINITY;
      this.dueTimes.set(key, due);
      return due;
    };
    return Math.min(...own.map(dueOf));
  }

  isOverdue(own: readonly Section[], lastMs: number): boolean {
    return this.nowMs > this.dueAfter(own, lastMs) + graceMs;
  }

  /** The age of a backup that is dated in the future is unknown, and it would not become overdue before its date. */
  isMisdated(backupMs: number): boolean {
    return backupMs > this.nowMs + maxLeadMs;
  }
}
