/**
 * Starts jobs when their time comes, by one timer to the next of them. A time that passed while no daemon ran is made up for
 * once, for jobs with `repeat-missed`.
 */
import { type Section, sectionValue } from '../config-store/documents/section-document.ts';
import type { ConfigStore } from '../config-store/store.ts';
import type { Logger } from '../host/log.ts';
import { guarded } from '../host/unexpected-errors.ts';
import { claimRun, isEnabled, jobs, jobsCfg, lastRun, nextRun } from './jobs.ts';

export interface JobType {
  /** As in the heads of jobs.cfg. */
  readonly type: string;
  /** The name of this node, for jobs that every node runs for itself; else one node of a cluster runs a job. */
  readonly node?: string;
  /** Starts a run; it need not wait for its end. */
  start(job: Section): Promise<unknown>;
  /** Told of a run that was due while the node was off and is not made up for. `due`: milliseconds since the epoch. */
  missed?(job: Section, due: number): Promise<unknown>;
}

/** A clock that is set (by hand, after a sleep of the machine) is noticed after this at the latest. Milliseconds. */
const longestWait = 3600_000;

export class JobScheduler {
  private known: readonly Section[] = [];
  /** All events up to this moment have been dealt with (milliseconds). */
  private since: number;
  private timer: NodeJS.Timeout | undefined;
  private stopWatch: (() => void) | undefined;

  constructor(
    private readonly store: ConfigStore,
    private readonly types: readonly JobType[],
    private readonly log: Logger,
    private readonly clock: () => number = Date.now,
  ) {
    this.since = clock();
  }

  open(): void {
    this.stopWatch = this.store.watch(jobsCfg, () => this.reload());
    this.reload();
    const missed = this.known.flatMap((job) => {
      const due = this.missedRun(job);
      return due === undefined ? [] : [{ job, time: this.since, due }];
    });
    const isRepeated = ({ job }: { readonly job: Section }) => sectionValue(job, 'repeat-missed') === '1';
    this.start(missed.filter(isRepeated));
    for (const { job, time, due } of missed.filter((one) => !isRepeated(one))) {
      this.tellMissed(job, time, due).catch((error: unknown) =>
        this.log.error({ err: error, job: job.id }, 'a missed job could not be reported'),
      );
    }
  }

  close(): void {
    this.stopWatch?.();
    clearTimeout(this.timer);
  }

  /** What was due under the old schedules runs; the new ones hold from now on. */
  private reload(): void {
    this.runDue();
    this.known = jobs(this.store).filter(isEnabled);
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

  /** When a run was due that did not take place; milliseconds. */
  private missedRun(job: Section): number | undefined {
    const last = lastRun(this.store, job, this.typeOf(job)?.node);
    const due = last === undefined ? undefined : nextRun(job, last * 1000);
    return due !== undefined && due <= this.since ? due : undefined;
  }

  private async tellMissed(job: Section, time: number, due: number): Promise<void> {
    const type = this.typeOf(job);
    if (type?.missed && (await claimRun(this.store, job, time, type.node))) await type.missed(job, due);
  }

  private typeOf(job: Section): JobType | undefined {
    return this.types.find((one) => one.type === job.type);
  }

  private start(due: readonly { readonly job: Section; readonly time: number }[]): void {
    for (const { job, time } of due) {
      this.run(job, time).catch((error: unknown) =>
        this.log.error({ err: error, job: job.id }, 'a job could not be started'),
      );
    }
  }

  private async run(job: Section, time: number): Promise<void> {
    const type = this.typeOf(job);
    if (type && (await claimRun(this.store, job, time, type.node))) await type.start(job);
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
      Math.min(longestWait, Math.max(0, wait)),
    );
  }
}
