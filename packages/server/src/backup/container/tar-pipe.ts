/** Pipes the output of a program to a consumer that reads it as a tar stream. */
import { PassThrough } from 'node:stream';
import { ByteReader } from '../../util/byte-reader.ts';

export class TarPipe {
  /** Number of bytes written so far. */
  taken = 0;
  private readonly stream = new PassThrough({ highWaterMark: 1024 ** 2 });
  private readonly done: Promise<void>;
  /** Ends the wait of the pending `write`. */
  private wake = () => {};
  private hasFailed = false;

  constructor(work: (bytes: ByteReader) => Promise<void>) {
    const bytes = new ByteReader(this.stream);
    this.done = work(bytes).then(async () => {
      // Drain the padding that tar writes after the end of the archive to fill its last record.
      for await (const _rest of bytes.rest());
    });
    this.done.catch(() => {
      this.hasFailed = true;
      this.wake();
    });
    this.stream.on('drain', () => this.wake());
  }

  async write(bytes: Buffer): Promise<void> {
    this.taken += bytes.length;
    if (!this.hasFailed && !this.stream.write(bytes))
      await new Promise<void>((resolve) => {
        this.wake = resolve;
      });
    if (this.hasFailed) await this.done;
  }

  async finish(): Promise<void> {
    this.stream.end();
    await this.done;
  }

  /** Stops the consumer and waits for it, so that the caller can close what it writes to. */
  async close(): Promise<void> {
    this.stream.destroy();
    this.wake();
    await this.done.catch(() => {});
  }
}
