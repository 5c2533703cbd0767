import { Readable } from 'node:stream';
import { describe, expect, it } from 'vitest';
import { ByteReader, EndOfStream } from './byte-reader.ts';

const readerOf = (...chunks: string[]) =>
  new ByteReader(Readable.from(chunks.map((chunk) => Buffer.from(chunk))));

describe('ByteReader', () => {
  it('reads and skips across chunk boundaries', async () => {
    const reader = readerOf('ab', '', 'cde', 'fgh');
    expect(String(await reader.readExactly(3))).toBe('abc');
    await reader.skip(3);
    expect(reader.position).toBe(6);
    expect(String(await reader.read(5))).toBe('gh');
  });

  it.each<[string, (reader: ByteReader, truncated?: () => Error) => Promise<unknown>]>([
    ['readExactly', (reader, truncated) => reader.readExactly(3, truncated)],
    ['fillExactly', (reader, truncated) => reader.fillExactly(Buffer.alloc(3), truncated)],
    ['skip', (reader, truncated) => reader.skip(3, truncated)],
  ])("%s throws EndOfStream or the caller's error if the stream is too short", async (_, read) => {
    await expect(read(readerOf('ab'))).rejects.toBeInstanceOf(EndOfStream);
    await expect(read(readerOf('ab'), () => new Error('truncated'))).rejects.toThrow('truncated');
  });

  it('yields pieces without copying them', async () => {
    const chunk = Buffer.alloc(8192);
    const { value } = await new ByteReader(Readable.from([chunk])).pieces(100).next();
    expect(value.buffer).toBe(chunk.buffer);
  });
});
