/** Compresses a stream on its way into a spool, so that the copy of a container takes about the space of its backup. */
import { compress, decompress } from '../../../host/native/zstd.ts';
import { ByteReader } from '../../../util/byte-reader.ts';
import { GrowingBuffer } from '../../../util/growing-buffer.ts';
import type { ArchiveOutput } from '../archive-options.ts';
import type { Spool } from './spool.ts';

const frameBytes = 1024 ** 2;

export class CompressedSpool implements ArchiveOutput {
  taken = 0;
  private readonly unwritten = new GrowingBuffer();
  private readonly frames: { readonly length: number; readonly isCompressed: boolean }[] = [];
  /** One frame is compressed while the next one is collected. */
  private writing = Promise.resolve();

  constructor(private readonly spool: Spool) {}

  async write(bytes: Buffer): Promise<void> {
    this.taken += bytes.length;
    this.unwritten.append(bytes);
    if (this.unwritten.length >= frameBytes) await this.flush();
  }

  async finish(): Promise<void> {
    if (this.unwritten.length > 0) await this.flush();
    await this.writing;
  }

  async *read(): AsyncGenerator<Buffer> {
    const bytes = new ByteReader(this.spool.read());
    let previous: Promise<Buffer> | undefined;
    for (const { length, isCompressed } of this.frames) {
      const frame = await bytes.readExactly(length);
      const data = isCompressed ? decompress(frame) : Promise.resolve(frame);
      // The error is reported when the frame is due.
      data.catch(() => {});
      if (previous) yield await previous;
      previous = data;
    }
    if (previous) yield await previous;
  }

  async close(): Promise<void> {
    await this.writing.catch(() => {});
    await this.spool.close();
  }

  private async flush(): Promise<void> {
    await this.writing;
    const data = this.unwritten.take();
    this.writing = compress(data).then((packed) => {
      this.frames.push({ length: (packed ?? data).length, isCompressed: packed !== undefined });
      return this.spool.write(packed ?? data);
    });
    // The next `flush` or `finish` reports the error.
    this.writing.catch(() => {});
  }
}
