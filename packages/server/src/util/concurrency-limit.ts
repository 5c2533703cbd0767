/** A concurrency limit whose queue is bounded, for actions that remote callers can start. Otherwise, use p-limit. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import pLimit, { type LimitFunction } from 'p-limit';

export class ConcurrencyLimit {
  private readonly limit: LimitFunction;

  constructor(
    maxConcurrent: number,
    private readonly maxWaiting: number,
  ) {
    this.limit = pLimit(maxConcurrent);
  }

  /** Throws RyokanError 'unavailable' if the queue is full. */
  async run<T>(action: () => Promise<T>): Promise<T> {
    if (this.limit.pendingCount >= this.maxWaiting)
      throw new RyokanError(
        'unavailable',
        msg`[access.tooManyLogins] too many simultaneous logins; try again in a moment`,
      );
    return this.limit(action);
  }
}
