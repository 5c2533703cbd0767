/**
 * Takes the place of a fleecing image. QEMU sends the old data of overwritten blocks to this buffer in memory, and the
 * backup reads those chunks first. While the buffer is full, guest writes wait for the backup. If one waits too long,
 * the buffer reports an error, on which QEMU invalidates the point-in-time view and lets the guest continue.
 */
import { chunkSize } from '../../../storage/datastore/index-file.ts';
import type { Extent } from '../../../storage/images/nbd/client.ts';
import type { ServedDisk } from '../../../storage/images/nbd/server.ts';

/** The order in which a backup must read a disk, in chunks of `chunkSize`. Extents must be queried beforehand. */
export interface ChunkOrder {
  /** Aborted once the disk can no longer be read. */
  readonly signal: AbortSignal;
  /** Returns the number of a chunk that has been neither returned nor released. Call it once per such chunk. */
  next(): number;
  /** Frees the old data of a chunk, which must not be read afterward. */
  release(chunk: number): void;
}

export interface BufferLimits {
  readonly maxBytes: number;
  readonly maxWaitMs: number;
  /** Called once, when a write has waited for `maxWaitMs`. */
  readonly onStall: () => void;
}

const [unread, reading, released] = [0, 1, 2];

export class OverwriteBuffer implements ServedDisk, ChunkOrder {
  private readonly states: Uint8Array;
  /** The saved data by chunk, oldest first. */
  private readonly saved = new Map<number, { readonly offset: number; readonly data: Buffer }[]>();
  /** Writes that continue once `freedBytes` has reached their threshold. */
  private readonly waiting: { readonly threshold: number; readonly wake: () => void }[] = [];
  private receivedBytes = 0;
  private freedBytes = 0;
  private cursor = 0;
  private readonly closed = new AbortController();
  readonly signal = this.closed.signal;

  constructor(
    readonly size: number,
    private readonly limits: BufferLimits,
  ) {
    this.states = new Uint8Array(Math.ceil(size / chunkSize));
  }

  next(): number {
    while ((this.states[this.cursor] ?? unread) !== unread) this.cursor++;
    const chunk = this.oldestUnread() ?? this.cursor;
    if (chunk >= this.states.length) throw new Error('the disk is larger than its volume');
    this.states[chunk] = reading;
    return chunk;
  }

  release(chunk: number): void {
    this.states[chunk] = released;
    for (const { data } of this.saved.get(chunk) ?? []) this.freedBytes += data.length;
    this.saved.delete(chunk);
    while ((this.waiting[0]?.threshold ?? Infinity) <= this.freedBytes) this.waiting.shift()?.wake();
  }

  async write(offset: number, data: Buffer): Promise<void> {
    this.assertOpen();
    const before = this.receivedBytes;
    for (const chunk of chunksOf(offset, data.length)) {
      if (this.states[chunk] === released) continue;
      const start = Math.max(offset, chunk * chunkSize);
      const part = Buffer.from(data.subarray(start - offset, (chunk + 1) * chunkSize - offset));
      this.saved.set(chunk, [...(this.saved.get(chunk) ?? []), { offset: start, data: part }]);
      this.receivedBytes += part.length;
    }
    const threshold = this.receivedBytes - this.limits.maxBytes;
    if (this.receivedBytes === before || threshold <= this.freedBytes) return;
    const timer = setTimeout(() => {
      if (!this.signal.aborted) this.limits.onStall();
      this.close();
    }, this.limits.maxWaitMs);
    await new Promise<void>((wake) => this.waiting.push({ threshold, wake }));
    clearTimeout(timer);
    this.assertOpen();
  }

  async read(offset: number, length: number): Promise<Buffer> {
    this.assertOpen();
    const result = Buffer.alloc(length);
    for (const chunk of chunksOf(offset, length)) {
      if (this.states[chunk] === released) throw new Error('the chunk has been released');
      for (const { offset: start, data } of this.saved.get(chunk) ?? [])
        if (start < offset + length && start + data.length > offset)
          data.copy(result, Math.max(0, start - offset), Math.max(0, offset - start));
    }
    return result;
  }

  /** QEMU asserts that every range which it has copied here is allocated. */
  extents(_offset: number, length: number): readonly Extent[] {
    return [{ length, zero: false }];
  }

  /** Fails all waiting and later requests. */
  close(): void {
    this.closed.abort();
    this.saved.clear();
    for (const { wake } of this.waiting.splice(0)) wake();
  }

  private oldestUnread(): number | undefined {
    for (const chunk of this.saved.keys()) if (this.states[chunk] === unread) return chunk;
    return undefined;
  }

  private assertOpen(): void {
    if (this.signal.aborted) throw new Error('the backup has ended');
  }
}

function* chunksOf(offset: number, length: number): Generator<number> {
  for (let chunk = Math.floor(offset / chunkSize); chunk * chunkSize < offset + length; chunk++) yield chunk;
}
