import { PassThrough, Readable } from 'node:stream';
import { expect, test } from 'vitest';
import { linesOf } from './lines.ts';

test('ends a line only at a line feed, wherever the chunks end', async () => {
  const bytes = [...Buffer.from('旅\u2028館\u2029\n\nlast')].map((byte) => Buffer.of(byte));
  expect(await linesOf(Readable.from(bytes)).toArray()).toEqual(['旅\u2028館\u2029', '', 'last']);
});

test('reports a read error instead of ending early', async () => {
  const input = new PassThrough();
  const lines = linesOf(input);
  input.destroy(new Error('I/O error'));
  await new Promise(setImmediate);
  await expect(lines.toArray()).rejects.toThrow('I/O error');
});
