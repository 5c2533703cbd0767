/** Collects the failures of single guests, so that a failback brings back the others and fails at its end. */
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import type { TaskContext } from '../tasks/task.ts';

export class HeldBack {
  private readonly failures: unknown[] = [];

  /** With `isAllOrNothing`, the first failure is thrown at once, as a planned switch requires. */
  constructor(
    private readonly task: TaskContext,
    private readonly options: { readonly isAllOrNothing?: boolean } = {},
  ) {}

  add(error: unknown): void {
    this.rethrowIfFatal(error);
    this.failures.push(error);
    this.task.warn(textOf(error));
  }

  /** Returns the guests for which `work` has succeeded. */
  async each<Guest>(guests: readonly Guest[], work: (guest: Guest) => Promise<void>): Promise<Guest[]> {
    const done: Guest[] = [];
    for (const guest of guests)
      try {
        await work(guest);
        done.push(guest);
      } catch (error) {
        this.add(error);
        await this.task.rollBack();
      }
    return done;
  }

  /** Like `each`, but first tries all guests at once. The other site reports only that a group has failed. */
  async together<Guest>(
    guests: readonly Guest[],
    work: (group: readonly Guest[]) => Promise<void>,
  ): Promise<readonly Guest[]> {
    if (guests.length > 1)
      try {
        await work(guests);
        return guests;
      } catch (error) {
        this.rethrowIfFatal(error);
        this.task.log(textOf(error));
      }
    return this.each(guests, (guest) => work([guest]));
  }

  assertNone(): void {
    if (this.failures.length > 0) throw this.failures[0];
  }

  /** A site that cannot be reached would fail for every guest. */
  private rethrowIfFatal(error: unknown): void {
    this.task.signal.throwIfAborted();
    if (this.options.isAllOrNothing || (error instanceof RyokanError && error.code === 'unavailable'))
      throw error;
  }
}
