/**
 * Writes restored data to a new image. Small pieces are merged into large writes, and several writes are in
 * flight at once.
 */

import { releaseBlockBuffer, takeBlockBuffer } from '../../storage/copy/blocks/buffers.ts';
import { WriteQueue, type WrittenDisk } from '../../storage/copy/blocks/writer.ts';

const writeSize = 1024 ** 2;
const maxWritesInFlight = 4;
/** Maximum length of a single write-zeroes request. */
const maxZeroRangeBytes = 1024 ** 3;

export class RestoredDisk {
  private readonly writes = new WriteQueue(maxWritesInFlight);
  private buffer: Buffer | undefined;
  private begin = 0;
  private filled = 0;
  private zerosFrom = 0;
  private zeros = 0;

  /** `zeroed` is true if the image already reads as zeros. */
  constructor(
    private readonly disk: WrittenDisk,
    private readonly zeroed: boolean,
  ) {}

  async data(offset: number, data: Buffer): Promise<void> {
    if (this.filled > 0 && (offset !== this.begin + this.filled || this.filled + data.length > writeSize))
      this.send();
    if (!this.buffer) {
      await this.writes.waitForSlot();
      this.buffer = await takeBlockBuffer(writeSize);
      this.begin = offset;
    }
    data.copy(this.buffer, this.filled);
    this.filled += data.length;
  }

  part(offset: number, data: Buffer): Promise<void> {
    return this.disk.write(offset, data);
  }

  async nothing(offset: number, length: number): Promise<void> {
    if (this.zeroed) return;
    const { zerosFrom, zeros } = this;
    if (zeros > 0 && offset === zerosFrom + zeros && zeros < maxZeroRangeBytes) {
      this.zeros += length;
      return;
    }
    [this.zerosFrom, this.zeros] = [offset, length];
    if (zeros > 0) await this.disk.writeZeroes(zerosFrom, zeros);
  }

  /** Flushes buffered data and waits for all writes to complete. */
  async finish(): Promise<void> {
    this.send();
    await this.sendZeros();
    await this.writes.drain();
  }

  private send(): void {
    const { buffer } = this;
    if (!buffer) return;
    const written = this.disk.write(this.begin, buffer.subarray(0, this.filled));
    this.writes.add(written.then(() => releaseBlockBuffer(buffer)));
    this.buffer = undefined;
    this.filled = 0;
  }

  private async sendZeros(): Promise<void> {
    if (this.zeros > 0) await this.disk.writeZeroes(this.zerosFrom, this.zeros);
    this.zeros = 0;
  }
}
