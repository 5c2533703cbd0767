/**
 * Tests streams on a storage whose requests take time and complete out of order.
 *
 * @module-tag safety
 */
import { createHash, randomBytes } from 'node:crypto';
import { setTimeout } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { DynamicIndex } from './index-file.ts';
import { maxChunksInFlight, StoredStream } from './stored-stream.ts';
import { Chunker, StreamWriter } from './stream.ts';

const mib = 1024 ** 2;

class SlowStore {
  readonly chunks = new Map<string, Buffer>();
  requests = 0;
  active = 0;
  mostActive = 0;
  /** Number of the request that fails, counted from 1. */
  failing = 0;
  gate: Promise<void> | undefined;

  zeros = () => [];
  reuse = async (digest: string) => this.chunks.has(digest);

  async insert(digest: string, content: Buffer): Promise<number> {
    await this.request();
    this.chunks.set(digest, Buffer.from(content));
    return content.length;
  }

  async chunk(digest: string): Promise<Buffer> {
    await this.request();
    return Buffer.from(digest, 'hex').subarray(0, 1);
  }

  private async request(): Promise<void> {
    const number = ++this.requests;
    if (number === this.failing) throw new Error('request failed');
    this.mostActive = Math.max(this.mostActive, ++this.active);
    await this.gate;
    await setTimeout(number % 2 === 1 ? 20 : 1);
    this.active--;
  }
}

test('stores chunks concurrently, indexes them in order and stores repeated ones once', async () => {
  const store = new SlowStore();
  let release = () => {};
  store.gate = new Promise((resolve) => {
    release = resolve;
  });
  const writer = new StreamWriter(store);
  const data = Buffer.concat([Buffer.alloc(8 * mib), randomBytes(3 * mib), Buffer.alloc(5 * mib, 1)]);
  // This must return although no chunk can be stored yet.
  await writer.write(data);
  release();
  await writer.finish();
  const chunks = [...writer.index].flatMap(({ digest }) => store.chunks.get(digest.toString('hex')) ?? []);
  expect(Buffer.concat(chunks).equals(data)).toBe(true);
  expect(writer.stored).toBe(data.length - 4 * mib);
});

test('never finishes a stream after a chunk has failed, and waits for the others when closed', async () => {
  const store = new SlowStore();
  store.failing = 1;
  const writer = new StreamWriter(store);
  await expect(writer.write(randomBytes(9 * mib)).then(() => writer.finish())).rejects.toThrow(
    'request failed',
  );
  await writer.close();
  expect(store.active).toBe(0);
  await expect(writer.finish()).rejects.toThrow('request failed');
});

test.each([1021, 65_536, 5 * mib])(
  'stores writes of %i bytes from a reused buffer in the same chunks as one write',
  async (size) => {
    const noise = createHash('shake128', { outputLength: 1_800_000 }).digest();
    // The stream has a chunk of the maximum size, and its last boundary is in the data that `finish` scans.
    const data = Buffer.concat([Buffer.alloc(4 * mib, 1), noise]);
    const store = new SlowStore();
    const [writer, buffer] = [new StreamWriter(store), Buffer.alloc(size)];
    for (let offset = 0; offset < data.length; offset += size)
      await writer.write(buffer.subarray(0, data.copy(buffer, 0, offset)));
    await writer.finish();
    const chunks = [...writer.index].flatMap(({ digest }) => store.chunks.get(digest.toString('hex')) ?? []);
    expect(chunks.map(({ length }) => length)).toEqual([4 * mib, 1_067_953, 716_341, 15_706]);
    expect(Buffer.concat(chunks).equals(data)).toBe(true);
  },
);

/** Returns a stream of the bytes 0 to 49, each in its own chunk. */
function countingStream(store: SlowStore): StoredStream {
  const index = new DynamicIndex();
  for (let byte = 0; byte < 50; byte++) index.add(Buffer.alloc(32, byte), 1);
  return new StoredStream(store, index);
}

test('reads ahead of sequential reads, and requests each chunk once', async () => {
  const store = new SlowStore();
  const stream = countingStream(store);
  for (let byte = 0; byte < 50; byte++) expect([...(await stream.read(byte, 1))]).toEqual([byte]);
  expect(store.requests).toBe(50);
  expect(store.mostActive).toBeGreaterThan(2);
  expect(store.mostActive).toBeLessThanOrEqual(maxChunksInFlight);
});

test('does not read ahead of random reads', async () => {
  const store = new SlowStore();
  const stream = countingStream(store);
  for (const byte of [30, 5, 20]) expect([...(await stream.read(byte, 1))]).toEqual([byte]);
  expect(store.requests).toBe(3);
});

test('reports a failed read-ahead only when the reader gets to that chunk', async () => {
  const store = new SlowStore();
  store.failing = 11;
  const stream = countingStream(store);
  expect(await stream.read(0, 10)).toHaveLength(10);
  await expect(stream.read(10, 1)).rejects.toThrow('request failed');
});

test.each([1021, 65_536])(
  'cuts pieces of %i bytes where earlier versions did, so that their chunks are reused',
  (size) => {
    const data = createHash('shake128', { outputLength: 6 * mib }).digest();
    const chunker = new Chunker();
    const ends: number[] = [];
    for (let offset = 0; offset < data.length;) {
      const end = chunker.cut(data.subarray(offset, offset + size));
      offset += end ?? size;
      if (end !== undefined) ends.push(offset);
    }
    expect(ends).toEqual([1_067_953, 1_784_294, 2_521_488, 3_963_119, 5_360_202, 6_253_882]);
  },
);
