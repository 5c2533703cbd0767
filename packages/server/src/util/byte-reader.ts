/**
 * Reads exact byte counts from a stream. Only the most recent chunk is buffered, and the next one is pulled on
 * demand, which applies backpressure.
 */

/** The default error for a stream that ends before the requested bytes have arrived. */
export class EndOfStream extends Error {
  constructor() {
    super('the stream has ended');
  }
}

const endOfStream = (): Error => new EndOfStream();

export class ByteReader {
  private readonly chunks: AsyncIterator<Buffer>;
  private chunk: Buffer = Buffer.alloc(0);
  /** Offset of the first unread byte in `chunk`. */
  private offset = 0;
  /** Number of bytes read so far. */
  position = 0;

  constructor(source: AsyncIterable<Buffer>) {
    this.chunks = source[Symbol.asyncIterator]();
  }

  /**
   * Fills `target` and returns the number of bytes read, which is less than its length only at the end of the
   * stream.
   */
  async fill(target: Buffer): Promise<number> {
    let filled = 0;
    while (filled < target.length) {
      if (this.buffered === 0 && !(await this.next())) break;
      const piece = this.take(target.length - filled);
      target.set(piece, filled);
      filled += piece.length;
    }
    return filled;
  }

  /** Returns the next `length` bytes, or fewer at the end of the stream. */
  async read(length: number): Promise<Buffer> {
    const target = Buffer.allocUnsafe(length);
    return target.subarray(0, await this.fill(target));
  }

  /** Fills `target` completely. Throws `truncated()` if the stream ends first. */
  async fillExactly(target: Buffer, truncated = endOfStream): Promise<void> {
    if ((await this.fill(target)) < target.length) throw truncated();
  }

  /** Returns the next `length` bytes. Throws `truncated()` if the stream ends first. */
  async readExactly(length: number, truncated = endOfStream): Promise<Buffer> {
    const target = Buffer.allocUnsafe(length);
    if ((await this.fill(target)) < length) throw truncated();
    return target;
  }

  /**
   * Like `readExactly`, without the cost of a promise and a copy. Returns undefined unless the current chunk has that
   * many bytes.
   */
  readIfBuffered(length: number): Buffer | undefined {
    return length <= this.buffered ? this.take(length) : undefined;
  }

  /** Discards the next `length` bytes without buffering them. Throws `truncated()` if the stream ends first. */
  async skip(length: number, truncated = endOfStream): Promise<void> {
    for (let left = length; left > 0;) {
      if (this.buffered === 0 && !(await this.next())) throw truncated();
      left -= this.advance(left);
    }
  }

  /** Yields the next `length` bytes in chunks without copying. Stops early at the end of the stream. */
  async *pieces(length: number): AsyncGenerator<Buffer> {
    for (let left = length; left > 0;) {
      if (this.buffered === 0 && !(await this.next())) return;
      const piece = this.take(left);
      left -= piece.length;
      yield piece;
    }
  }

  /** Yields all remaining chunks. */
  async *rest(): AsyncGenerator<Buffer> {
    while (this.buffered > 0 || (await this.next())) yield this.take(this.buffered);
  }

  private get buffered(): number {
    return this.chunk.length - this.offset;
  }

  private take(maxBytes: number): Buffer {
    const { offset } = this;
    return this.chunk.subarray(offset, offset + this.advance(maxBytes));
  }

  /** Consumes bytes of the current chunk and returns their number. */
  private advance(maxBytes: number): number {
    const count = Math.min(maxBytes, this.buffered);
    this.offset += count;
    this.position += count;
    return count;
  }

  private async next(): Promise<boolean> {
    const { done, value } = await this.chunks.next();
    if (done) return false;
    this.chunk = value;
    this.offset = 0;
    return true;
  }
}
