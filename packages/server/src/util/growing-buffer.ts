/** Collects many small pieces of data without the memory overhead of one `Buffer` object per piece. */
export class GrowingBuffer {
  length: number;

  /** `storage` is the initial content, which is not copied. */
  constructor(private storage: Buffer = Buffer.alloc(0)) {
    this.length = storage.length;
  }

  append(bytes: ArrayLike<number>): void {
    const needed = this.length + bytes.length;
    if (needed > this.storage.length) this.storage = Buffer.concat([this.bytes], 2 * needed);
    this.storage.set(bytes, this.length);
    this.length = needed;
  }

  /** Returns a copy of the content and empties the buffer. */
  take(): Buffer {
    const copy = Buffer.from(this.bytes);
    this.length = 0;
    return copy;
  }

  get bytes(): Buffer {
    return this.storage.subarray(0, this.length);
  }
}
