import { randomBytes } from 'node:crypto';
import { expect, test } from 'vitest';
import {
  type ChunkedContent,
  ChunkSet,
  chunkBytes,
  type LoadedChunks,
  verifyChunks,
  writeChunks,
} from './changed-chunks.ts';

test.each([
  { loaded: undefined, fetches: 4 },
  { loaded: new Map() as LoadedChunks, fetches: 2 },
])(
  'verifies and writes the content with $fetches fetches, and clears the rest',
  async ({ loaded, fetches }) => {
    const content = randomBytes(2 * chunkBytes + 1000).fill(0, chunkBytes, 2 * chunkBytes);
    const image = Buffer.alloc(3 * chunkBytes + 512, 1);
    let fetched = 0;
    const wanted: ChunkedContent = {
      size: content.length,
      digest: () => Buffer.alloc(0),
      hash: async () => Buffer.alloc(0),
      isZero: (chunk) => chunk === 1,
      async fetch(chunk, memory) {
        fetched++;
        // The rest of a pooled buffer has arbitrary content.
        memory.fill(2);
        return memory.subarray(0, content.copy(memory, 0, chunk * chunkBytes, (chunk + 1) * chunkBytes));
      },
    };
    const disk = {
      size: image.length,
      read: async (offset: number, target: Buffer) => void image.copy(target, 0, offset),
      write: async (offset: number, data: Buffer) => void data.copy(image, offset),
      writeZeroes: async (offset: number, length: number) => void image.fill(0, offset, offset + length),
    };
    const chunks = new ChunkSet(image.length);
    for (const chunk of [0, 1, 2, 3]) chunks.add(chunk);
    const options = { concurrency: 2, signal: new AbortController().signal };

    await verifyChunks(wanted, chunks, options, loaded);
    await writeChunks(disk, wanted, chunks, options, loaded);

    expect(image.equals(Buffer.concat([content], image.length))).toBe(true);
    expect(fetched).toBe(fetches);
  },
);
