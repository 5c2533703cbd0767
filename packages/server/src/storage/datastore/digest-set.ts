/**
 * The chunks in use, for garbage collection. A `Set` is limited to 16 million entries, so this is a hash table
 * outside the JavaScript heap. It stores the first 48 bits of each digest: a collision only keeps an unused
 * chunk.
 */
import { DamageError, unusableIndex } from './damage.ts';
import { forEachDigestAt } from './index-file.ts';

const prefixBytes = 6;

export class DigestSet {
  /** Open addressing. A slot holds the prefix plus one, or 0 if it is free. */
  private slots = new Float64Array(1024);
  private count = 0;

  /** Adds the digest that starts at `position`. */
  add(bytes: Buffer, position = 0): void {
    const value = bytes.readUIntBE(position, prefixBytes) + 1;
    const slot = this.slotOf(value);
    if (this.slots[slot] === value) return;
    this.slots[slot] = value;
    if (++this.count * 4 > this.slots.length * 3) this.grow();
  }

  /** Adds the chunks of an index file. Throws if the file is corrupt. */
  addIndex(path: string, file: Buffer): void {
    try {
      forEachDigestAt(file, (position) => this.add(file, position));
    } catch (error) {
      throw error instanceof DamageError ? unusableIndex(path) : error;
    }
  }

  /** A string is in hex. */
  has(digest: string | Buffer): boolean {
    const prefix =
      typeof digest === 'string'
        ? Number.parseInt(digest.slice(0, 2 * prefixBytes), 16)
        : digest.readUIntBE(0, prefixBytes);
    const value = prefix + 1;
    return this.slots[this.slotOf(value)] === value;
  }

  private slotOf(value: number): number {
    const { slots } = this;
    // The length is a power of two, and `%` is slow for numbers beyond 32 bits.
    const mask = slots.length - 1;
    let slot = value & mask;
    while (slots[slot] !== 0 && slots[slot] !== value) slot = (slot + 1) & mask;
    return slot;
  }

  private grow(): void {
    const old = this.slots;
    this.slots = new Float64Array(old.length * 2);
    for (const value of old) if (value !== 0) this.slots[this.slotOf(value)] = value;
  }
}
