/** Gives up on a target that accepts no data. A node runs one job at a time, so its other jobs would wait too. */
import { stallError, stallTimeoutMs } from '../../storage/streams/node-stream.ts';
import type { IncrementRecord } from '../increment.ts';

/** Slower than any working disk. */
const minZeroingBytesPerMs = 10_000;
/** More than the sockets and the target can buffer. Once it has accepted this much, it has written all earlier zeros. */
const windowBytes = 1024 ** 3;

export class StallWatch {
  private readonly controller = new AbortController();
  readonly signal = this.controller.signal;
  /** Bytes of data in the current window, and of zeros in the current and the previous one. */
  private sent = { data: 0, zeros: 0, previousZeros: 0 };

  /** Call for each record. Zeros extend the limit, because thick storage must write them before it takes further data. */
  count({ data, length }: IncrementRecord): void {
    this.sent[data ? 'data' : 'zeros'] += length;
    if (this.sent.data >= windowBytes) this.sent = { data: 0, zeros: 0, previousZeros: this.sent.zeros };
  }

  /** Rejects, and aborts `signal`, if `transfer` takes too long. */
  waitFor(transfer: Promise<unknown>): Promise<unknown> {
    const maxTimerMs = 2 ** 31 - 1;
    const limitMs = stallTimeoutMs + (this.sent.zeros + this.sent.previousZeros) / minZeroingBytesPerMs;
    return new Promise((resolve, reject) => {
      const giveUp = () => {
        this.controller.abort(stallError());
        reject(this.signal.reason);
      };
      const timer = setTimeout(giveUp, Math.min(limitMs, maxTimerMs));
      transfer.then(resolve, reject).finally(() => clearTimeout(timer));
    });
  }
}
