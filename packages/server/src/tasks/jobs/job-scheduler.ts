/**
 * Starts scheduled jobs, using a single timer for the next job that is due. A job with `repeat-missed` runs
 * once at startup if it became due while the daemon was down.
 */
import { type Section, sectionValue } from '../../config-store/documents/section-document.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import type { Logger } from '../../host/log.ts';
import { onTimeZoneChange } from '../../host/time-zone.ts';
import { guarded } from '../../host/unexpected-errors.ts';
import { claimRun, isEnabled, jobs, jobsCfg, lastRun, nextRun } from './jobs.ts';
import { vzdumpCron } from './vzdump-cron.ts';

export interface JobType {
  /** Section type in jobs.cfg. */
  readonly type: string;
  /**
   * Name of this node, set for jobs that run on every node. If undefined, only one node of the cluster runs
   * the job.
   */
  readonly node?: string;
  /** The default of the option `repeat-missed`. */
  readonly repeatsMissed?: boolean;
  /** For a type without sections of its own: returns the job that an enabled job of another type implies, if any. */
  derivedFrom?(job: Section): Section | undefined;
  /**
   * Starts the run that is due at `time`, or makes up the one that was missed at `missedAt`. Both are in ms since the
   * epoch. It may resolve before the run finishes.
   */
  start(job: Section, time?: number, missedAt?: number): Promise<unknown>;
  /** Called once at startup, before any run starts, to report runs that a crash has interrupted. */
  recover?(): Promise<unknown>;
  /** Called if a due run could not be claimed, for example without a quorum, or if `start` rejected. */
  failed?(job: Section, error: unknown): Promise<unknown>;
  /**
   * Called for a run that became due while the node was down, if the run will not be made up. `due` is in ms
   * since the epoch.
   */
  missed?(job: Section, due: number): Promise<unknown>;
  /** Called when the run that was missed at `due` is made up, to report the work that this node can no longer do. */
  repeated?(job: Section, due: number): Promise<unknown>;
}

/**
 * Upper bound for the timer, so that a clock change (manual or after a suspend) is noticed within this time.
 */
const maxTimerDelayMs = 3600_000;

function repeatsMissed(job: Section, byDefault: boolean): boolean {
  const value = sectionValue(job, 'repeat-missed');
  return value === undefined ? byDefault : value === '1';
}

export class JobScheduler {
  private known: readonly Section[] = [];
  /** Time in ms up to which all due runs have been handled. */
  private since: number;
  private timer: NodeJS.Timeout | undefined;
  private stopWatches: readonly (() => void)[] = [];

  constructor(
    private readonly store: ConfigStore,
    private readonly types: readonly JobType[],
    private readonly log: Logger,
    private readonly clock: () => number = Date.now,
  ) {
    this.since = clock();
  }

  open(): void {
    for (const type of this.types)
      type
        .recover?.()
        .catch((error: unknown) =>
          this.log.error({ err: error }, 'an interrupted job could not be reported'),
        );
    this.stopWatches = [
      ...[jobsCfg, vzdumpCron].map((path) => this.store.watch(path, () => this.reload())),
      // Settle the past in the old zone, so that a time of day that the change skips starts no run.
      onTimeZoneChange({ before: () => this.runDue(), after: () => this.arm() }),
    ];
    this.reload();
    const missed = this.known.flatMap((job) => {
      const due = this.missedRun(job);
      return due === undefined ? [] : [{ job, time: this.since, due }];
    });
    const isRepeated = ({ job }: { readonly job: Section }) =>
      repeatsMissed(job, this.typeOf(job)?.repeatsMissed ?? false);
    this.start(missed.filter(isRepeated));
    for (const { job, time, due } of missed.filter((entry) => !isRepeated(entry))) {
      this.reportMissed(job, time, due).catch((error: unknown) =>
        this.log.error({ err: error, job: job.id }, 'a missed job could not be reported'),
      );
    }
  }

  close(): void {
    for (const stop of this.stopWatches) stop();
    clearTimeout(this.timer);
  }

  /** Runs the jobs that are due under the old schedules, then switches to the new schedules. */
  private reload(): void {
    this.runDue();
    this.known = jobs(this.store)
      .filter(isEnabled)
      .flatMap((job) => [job, ...this.types.flatMap((type) => type.derivedFrom?.(job) ?? [])]);
    this.arm();
  }

  private runDue(): void {
    const now = this.clock();
    const due = this.known.flatMap((job) => {
      const time = nextRun(job, this.since);
      return time !== undefined && time <= now ? [{ job, time }] : [];
    });
    this.since = now;
    this.start(due);
  }

  /** Returns the due time in ms of a run that was missed, if there is one. */
  private missedRun(job: Section): number | undefined {
    const last = lastRun(this.store, job, this.typeOf(job)?.node);
    const due = last === undefined ? undefined : nextRun(job, last * 1000);
    return due !== undefined && due <= this.since ? due : undefined;
  }

  private async reportMissed(job: Section, time: number, due: number): Promise<void> {
    const type = this.typeOf(job);
    if (type?.missed && (await claimRun(this.store, job, time, type.node, this.clock())))
      await type.missed(job, due);
  }

  private typeOf(job: Section): JobType | undefined {
    return this.types.find((jobType) => jobType.type === job.type);
  }

  private start(
    runs: readonly { readonly job: Section; readonly time: number; readonly due?: number }[],
  ): void {
    for (const { job, time, due } of runs) {
      this.run(job, time, due).catch((error: unknown) =>
        this.log.error({ err: error, job: job.id }, 'a job could not be started'),
      );
    }
  }

  private async run(job: Section, time: number, missedAt: number | undefined): Promise<void> {
    const type = this.typeOf(job);
    try {
      if (!type || !(await claimRun(this.store, job, time, type.node, this.clock()))) return;
      if (missedAt !== undefined)
        type
          .repeated?.(job, missedAt)
          .catch((error: unknown) =>
            this.log.error({ err: error, job: job.id }, 'a missed job could not be reported'),
          );
      await type.start(job, time, missedAt);
    } catch (error) {
      await type?.failed?.(job, error);
      throw error;
    }
  }

  private arm(): void {
    clearTimeout(this.timer);
    const times = this.known.flatMap((job) => nextRun(job, this.since) ?? []);
    if (times.length === 0) return;
    const wait = Math.min(...times) - this.clock();
    this.timer = setTimeout(
      guarded('the job scheduler', () => {
        try {
          this.runDue();
        } finally {
          this.arm();
        }
      }),
      Math.min(maxTimerDelayMs, Math.max(0, wait)),
    );
  }
}
