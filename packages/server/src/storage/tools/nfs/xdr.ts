/**
 * The subset of XDR (RFC 4506) that NFS needs. Numbers are big-endian, and all items are padded to a multiple
 * of four bytes.
 */

const paddedLength = (length: number): number => Math.ceil(length / 4) * 4;

export class XdrWriter {
  private readonly parts: Buffer[] = [];

  u32(value: number): this {
    const bytes = Buffer.alloc(4);
    bytes.writeUInt32BE(value);
    this.parts.push(bytes);
    return this;
  }

  u64(value: number | bigint): this {
    const bytes = Buffer.alloc(8);
    bytes.writeBigUInt64BE(BigInt(value));
    this.parts.push(bytes);
    return this;
  }

  /** Writes fixed-length opaque data, without a length prefix. */
  fixed(bytes: Buffer): this {
    this.parts.push(bytes, Buffer.alloc(paddedLength(bytes.length) - bytes.length));
    return this;
  }

  opaque(bytes: Buffer): this {
    return this.u32(bytes.length).fixed(bytes);
  }

  text(value: string): this {
    return this.opaque(Buffer.from(value));
  }

  bytes(): Buffer {
    return Buffer.concat(this.parts);
  }
}

/** Decodes XDR data. Throws RangeError if the input ends early. */
export class XdrReader {
  private at = 0;
  constructor(private readonly bytes: Buffer) {}

  u32(): number {
    const value = this.bytes.readUInt32BE(this.at);
    this.at += 4;
    return value;
  }

  u64(): bigint {
    const value = this.bytes.readBigUInt64BE(this.at);
    this.at += 8;
    return value;
  }

  flag(): boolean {
    return this.u32() !== 0;
  }

  fixed(length: number): Buffer {
    if (this.at + length > this.bytes.length) throw new RangeError('the message ends too early');
    const value = this.bytes.subarray(this.at, this.at + length);
    this.at += paddedLength(length);
    return value;
  }

  opaque(): Buffer {
    return this.fixed(this.u32());
  }

  text(): string {
    return this.opaque().toString();
  }
}
