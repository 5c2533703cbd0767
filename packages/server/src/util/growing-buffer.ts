/** Collects many small pieces of data without the memory overhead of one `Buffer` object per piece. */
export class GrowingBuffer {
  private storage = Buffer.alloc(0);
  length = 0;

  append(bytes: Buffer): void {
    const needed = this.length + bytes.length;
    if (needed > this.storage.length) this.storage = Buffer.concat([this.bytes], 2 * needed);
    this.length += bytes.copy(this.storage, this.length);
  }

  get bytes(): Buffer {
    return this.storage.subarray(0, this.length);
  }
}
