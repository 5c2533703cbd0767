/**
 * The state of a storage that a server elsewhere has to tell. Pages ask for it again and again, and lists of several storages wait
 * for all of them: a server that does not answer may not hold them up.
 */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';

/** Milliseconds. */
export interface StatusTimes {
  /** For which an answer counts, and for which it counts that there was none. */
  readonly holds: number;
  readonly failureHolds: number;
  /** How long somebody who only looks waits for an answer. */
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

  /** Rejects at once while a server is known not to answer; it is asked again meanwhile. */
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

  /** Waits for a new answer; all who do so wait for the same one. */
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
