import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { expect, it } from 'vitest';
import { compress, decompress } from './zstd.ts';

const text = Buffer.from('a line of text that is there many times\n'.repeat(5000));

it('compresses and decompresses into a caller-provided buffer', async () => {
  const memory = Buffer.alloc(text.length);
  const compressed = await compress(text, memory);
  expect(compressed?.buffer).toBe(memory.buffer);
  expect(compressed?.length).toBeLessThan(1000);
  const target = Buffer.alloc(text.length + 5);
  const content = await decompress(Buffer.from(compressed as Buffer), target);
  expect(content.equals(text)).toBe(true);
  expect(content.buffer).toBe(target.buffer);
});

it('returns undefined for incompressible data', async () => {
  for (const data of [randomBytes(70_000), Buffer.from('x'), Buffer.alloc(0)])
    expect(await compress(data)).toBeUndefined();
});

it('decompresses a large frame that does not state its content size', async () => {
  const long = Buffer.alloc(9 * 1024 ** 2, text);
  const compressed = execFileSync('zstd', ['-q', '-c'], { input: long, maxBuffer: long.length });
  expect((await decompress(compressed)).equals(long)).toBe(true);
  expect((await decompress(compressed, Buffer.alloc(100))).equals(long)).toBe(true);
});

it('handles many buffers concurrently', async () => {
  const pieces = Array.from({ length: 40 }, (_, number) => Buffer.from(`${number} `.repeat(20_000)));
  const compressed = await Promise.all(pieces.map((piece) => compress(piece)));
  const restored = await Promise.all(compressed.map((piece) => decompress(piece as Buffer)));
  expect(restored.every((piece, number) => piece.equals(pieces[number] as Buffer))).toBe(true);
});

it('rejects truncated frames, non-zstd data and excessive content sizes', async () => {
  const compressed = (await compress(text)) as Buffer;
  const cut = compressed.subarray(0, compressed.length - 3);
  const huge = Buffer.from(compressed);
  // Frame header: the magic number, a descriptor that selects an 8-byte content size, and the size.
  const header = Buffer.concat([huge.subarray(0, 4), Buffer.from([0xe0]), Buffer.alloc(8, 0x7f)]);
  for (const data of [cut, Buffer.from('no frame at all'), Buffer.alloc(0), header])
    await expect(decompress(data)).rejects.toThrow(/damaged/);
});
