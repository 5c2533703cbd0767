/**
 * Resumes work whose task has died, for example in a power failure. This file owns the timer, the backoff, the attempt
 * limit and the shutdown check. The records and the steps stay with their features.
 */

import { messageOf } from '@ryokan/api/errors.ts';
import { type BackoffPolicy, backoffMs } from '@ryokan/api/util/backoff.ts';
import { every } from '../host/every.ts';
import type { Logger } from '../host/log.ts';

export interface Attempts {
  readonly count: number;
  /** The time since the last attempt. Omit it if the next one need not wait. */
  readonly elapsedMs?: number | undefined;
}

export interface PendingWork {
  readonly id: string;
  /** A task is working on it. It is left alone, and its attempts are not forgotten. */
  readonly isBusy?: boolean | undefined;
  /** For a record that counts its attempts. Otherwise, the supervisor counts them until the daemon stops. */
  readonly attempts?: Attempts;
}

/** One kind of interrupted work. */
export interface Resumable<Work extends PendingWork = PendingWork> {
  /** A noun phrase for the log, such as "the import queue". */
  readonly name: string;
  pending(): readonly Work[] | Promise<readonly Work[]>;
  /** Starts a task, or does the work itself. */
  resume(work: Work, signal: AbortSignal): Promise<unknown>;
  /** `giveUp` replaces `resume` after `maxAttempts`, and must end the work's record. Omit this to try forever. */
  readonly limit?: { readonly maxAttempts: number; giveUp(work: Work): Promise<unknown> };
  /** The pause before an attempt grows with the number of earlier ones. Omit it to try in each round. */
  readonly backoff?: BackoffPolicy;
  /** Pauses before the first attempt too, from when the work is first found idle. */
  readonly waitsFirst?: boolean;
  /** Runs the first round at startup, instead of after one interval. */
  readonly immediately?: boolean;
  /** For records that others change too. It is taken only if work is due, and `pending` is called again under it. */
  withLock?(round: () => Promise<void>): Promise<void>;
}

export const resumeIntervalMs = 5000;

export class Supervisor<Work extends PendingWork> {
  /** By ID. The times are monotonic. */
  private readonly counted = new Map<string, { readonly count: number; readonly atMs: number }>();

  constructor(
    private readonly kind: Resumable<Work>,
    private readonly isShuttingDown: () => boolean = () => false,
  ) {}

  /** Handles the work that is due, in order. A failure does not hold up the rest, and rejects at the end. */
  async round(signal = new AbortController().signal): Promise<void> {
    if (this.isShuttingDown()) return;
    const due = await this.due();
    if (due.length === 0) return;
    if (!this.kind.withLock) return this.attempt(due, signal);
    await this.kind.withLock(async () => this.attempt(await this.due(), signal));
  }

  private async due(): Promise<Work[]> {
    const { backoff, waitsFirst } = this.kind;
    const pending = await this.kind.pending();
    const ids = new Set(pending.map(({ id }) => id));
    for (const id of this.counted.keys()) if (!ids.has(id)) this.counted.delete(id);
    return pending.filter((work) => {
      if (work.isBusy) return false;
      if (waitsFirst && !this.counted.has(work.id)) this.count(work, 0);
      const { count, elapsedMs = Infinity } = this.attemptsOf(work);
      return !backoff || elapsedMs >= backoffMs(backoff, count);
    });
  }

  private async attempt(due: readonly Work[], signal: AbortSignal): Promise<void> {
    const { kind } = this;
    const errors: Error[] = [];
    for (const work of due) {
      if (signal.aborted || this.isShuttingDown()) break;
      const { count } = this.attemptsOf(work);
      this.count(work, count + 1);
      try {
        await (kind.limit && count >= kind.limit.maxAttempts
          ? kind.limit.giveUp(work)
          : kind.resume(work, signal));
      } catch (cause) {
        errors.push(new Error(`${work.id}: ${messageOf(cause)}`, { cause }));
      }
    }
    if (errors.length > 0) throw new AggregateError(errors, errors.map(messageOf).join('; '));
  }

  private attemptsOf({ id, attempts }: Work): Attempts {
    const last = this.counted.get(id);
    return attempts ?? { count: last?.count ?? 0, elapsedMs: last && performance.now() - last.atMs };
  }

  private count({ id }: Work, count: number): void {
    this.counted.set(id, { count, atMs: performance.now() });
  }
}

/** Returns a function that stops the supervision. Each kind has its own rounds, so one that hangs delays no other. */
export function supervise(
  kinds: readonly Resumable[],
  isShuttingDown: () => boolean,
  log: Pick<Logger, 'error' | 'warn'>,
): () => Promise<void> {
  const timers = kinds.map((kind) => {
    const supervisor = new Supervisor(kind, isShuttingDown);
    const options = { log, level: 'warn', immediately: kind.immediately ?? false } as const;
    return every(kind.name, resumeIntervalMs, (signal) => supervisor.round(signal), options);
  });
  return async () => void (await Promise.all(timers.map(({ stop }) => stop())));
}
