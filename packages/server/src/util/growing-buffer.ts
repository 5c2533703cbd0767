/** Collects many small pieces of data without the memory overhead of one `Buffer` object per piece. */
export class GrowingBuffer {
  length: number;
  private view: DataView | undefined;

  /** `storage` is the initial content, which is not copied. */
  constructor(private storage: Buffer = Buffer.alloc(0)) {
    this.length = storage.length;
  }

  append(bytes: ArrayLike<number>): void {
    this.reserve(bytes.length);
    this.storage.set(bytes, this.length);
    this.length += bytes.length;
  }

  appendByte(byte: number): void {
    this.reserve(1);
    this.storage[this.length++] = byte;
  }

  /** Appends a 32-bit little-endian number. Throws if it is out of range. */
  appendUint32(value: number): void {
    this.reserve(4);
    this.length = this.storage.writeUInt32LE(value, this.length);
  }

  /** Appends a 64-bit little-endian number. A negative one is stored as its two's complement. */
  appendUint64(value: number | bigint): void {
    this.reserve(8);
    this.view ??= new DataView(this.storage.buffer, this.storage.byteOffset, this.storage.length);
    // Converting a number to a bigint would allocate.
    if (typeof value === 'number' && Number.isSafeInteger(value)) {
      this.view.setUint32(this.length, value, true);
      this.view.setUint32(this.length + 4, Math.floor(value / 2 ** 32), true);
    } else this.view.setBigUint64(this.length, BigInt(value), true);
    this.length += 8;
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

  private reserve(count: number): void {
    const needed = this.length + count;
    if (needed <= this.storage.length) return;
    this.storage = Buffer.concat([this.bytes], 2 * needed);
    this.view = undefined;
  }
}
