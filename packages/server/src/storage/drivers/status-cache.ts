/**
 * Caches the status of a remote storage. The web UI polls the status often, and storage lists wait for every
 * storage, so an unresponsive server must not block callers.
 */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';

/** Cache durations and timeout, in ms. */
export interface StatusTimes {
  /** How long a successful response and, below, a failure stay cached. */
  readonly holds: number;
  readonly failureHolds: number;
  /** How long `get` waits for a response. */
  readonly patience: number;
}

const usualTimes: StatusTimes = { holds: 5000, failureHolds: 30_000, patience: 2000 };

export class KeptStatus<T> {
  private last: { readonly result: Promise<T>; readonly failed: boolean; readonly until: number } | undefined;
  private asking: Promise<T> | undefined;

  constructor(
    private readonly ask: () => Promise<T>,
    private readonly times = usualTimes,
  ) {}

  /**
   * Returns the cached status, refreshing it if it has expired. If the last query failed, rejects immediately
   * and refreshes in the background.
   */
  async look(): Promise<T> {
    const { last } = this;
    if (last && last.until > performance.now()) return last.result;
    const answer = this.now();
    if (last?.failed) {
      answer.catch(() => {});
      return last.result;
    }
    let timer: NodeJS.Timeout | undefined;
    const late = new Promise<never>((_resolve, reject) => {
      timer = setTimeout(() => reject(noAnswer()), this.times.patience);
    });
    return Promise.race([answer, late]).finally(() => clearTimeout(timer));
  }

  /** Queries the server and waits for the response. Concurrent callers share one query. */
  now(): Promise<T> {
    if (this.asking) return this.asking;
    const result = this.ask();
    const settle = (failed: boolean, holds: number) => () => {
      this.asking = undefined;
      this.last = { result, failed, until: performance.now() + holds };
    };
    this.asking = result;
    result.then(settle(false, this.times.holds), settle(true, this.times.failureHolds));
    return result;
  }
}

const noAnswer = () =>
  new RyokanError('unavailable', msg('storage.noAnswerYet')`the server has not answered yet`);
