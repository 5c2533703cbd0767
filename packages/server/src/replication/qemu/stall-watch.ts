/** Gives up on a target that accepts no data. A node runs one job at a time, so its other jobs would wait too. */
import { stallError, stallTimeoutMs } from '../../storage/streams/node-stream.ts';

/** Slower than any working disk. */
const minZeroingBytesPerMs = 10_000;

export class StallWatch {
  private readonly controller = new AbortController();
  readonly signal = this.controller.signal;
  private zeroingEndsAtMs = 0;

  /** Extends the limit, because thick storage must write these zeros before it takes further data. */
  addZeros(bytes: number): void {
    this.zeroingEndsAtMs = Math.max(this.zeroingEndsAtMs, performance.now()) + bytes / minZeroingBytesPerMs;
  }

  /** Rejects, and aborts `signal`, if `sent` takes too long. */
  waitFor(sent: Promise<unknown>): Promise<unknown> {
    const maxTimerMs = 2 ** 31 - 1;
    const limitMs = stallTimeoutMs + Math.max(0, this.zeroingEndsAtMs - performance.now());
    return new Promise((resolve, reject) => {
      const giveUp = () => {
        this.controller.abort(stallError());
        reject(this.signal.reason);
      };
      const timer = setTimeout(giveUp, Math.min(limitMs, maxTimerMs));
      sent.then(resolve, reject).finally(() => clearTimeout(timer));
    });
  }
}
