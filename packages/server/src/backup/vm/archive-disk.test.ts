import { expect, it } from 'vitest';
import type { Extent } from '../../storage/nbd/client.ts';
import { rangesOf } from './archive-disk.ts';

const k = 1024;

async function ranges(extents: readonly Extent[]): Promise<string> {
  const size = extents.reduce((sum, { length }) => sum + length, 0);
  const disk = {
    size,
    // Return a single extent per request, which an NBD server is allowed to do.
    async extents(offset: number) {
      let begin = 0;
      for (const extent of extents) {
        if (offset < begin + extent.length) return [{ ...extent, length: begin + extent.length - offset }];
        begin += extent.length;
      }
      return [];
    },
  };
  // Data may be split into several ranges, but they must be contiguous.
  const found: { offset: number; length: number; zero: boolean }[] = [];
  for await (const range of rangesOf(disk)) {
    const last = found.at(-1);
    expect(range.offset).toBe(last ? last.offset + last.length : 0);
    if (last?.zero === range.zero) last.length += range.length;
    else found.push({ ...range });
  }
  return found
    .map(({ offset, length, zero }) => `${zero ? 'zero' : 'data'} ${offset / k}+${length / k}`)
    .join(', ');
}

const data = (length: number): Extent => ({ length: length * k, zero: false });
const zero = (length: number): Extent => ({ length: length * k, zero: true });

it.each([
  ['data 0+100', [data(100)]],
  ['zero 0+100', [zero(100)]],
  ['data 0+64, zero 64+64', [data(4), zero(124)]],
  ['data 0+128, zero 128+192, data 320+64', [zero(60), data(8), zero(10), zero(260), data(46)]],
  ['data 0+64, zero 64+64', [data(60), zero(68)]],
  ['zero 0+64, data 64+64, zero 128+36', [zero(70), data(2), zero(92)]],
])('yields the cluster-aligned ranges %s', async (expected, extents) => {
  expect(await ranges(extents)).toBe(expected);
});
