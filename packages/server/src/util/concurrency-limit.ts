/** Lets a few expensive actions run at a time, some wait, and refuses the rest. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';

export class ConcurrencyLimit {
  private readonly width: number;
  private readonly maxWaiting: number;
  private running = 0;
  private readonly waiting: (() => void)[] = [];

  /** At most `width` at a time, at most `maxWaiting` in the queue. */
  constructor(width: number, maxWaiting: number) {
    this.width = width;
    this.maxWaiting = maxWaiting;
  }

  /** Throws RyokanError 'unavailable' when the queue is full. */
  async run<T>(action: () => Promise<T>): Promise<T> {
    if (this.running >= this.width) {
      if (this.waiting.length >= this.maxWaiting) {
        throw new RyokanError(
          'unavailable',
          msg('access.tooManyLogins')`too many simultaneous logins; try again in a moment`,
        );
      }
      // An action that ends passes its place on, so `running` does not change.
      await new Promise<void>((resolve) => this.waiting.push(resolve));
    } else this.running++;
    try {
      return await action();
    } finally {
      const next = this.waiting.shift();
      if (next) next();
      else this.running--;
    }
  }
}
