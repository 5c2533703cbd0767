import { setImmediate } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { extentsIn } from './ranges.ts';

test.each([2 ** 28 + 512, 2 ** 30, 2 ** 36])(
  'covers a range once with overlapping queries if data and holes alternate every %d bytes',
  async (stripe) => {
    const isHole = (offset: number) => Math.floor(offset / stripe) % 2 === 1;
    let [pending, most, next] = [0, 0, 4096];
    const extents = async (offset: number) => {
      most = Math.max(most, ++pending);
      await setImmediate();
      pending--;
      return [{ length: stripe - (offset % stripe), zero: isHole(offset) }];
    };
    for await (const { offset, length, zero } of extentsIn(
      { extents },
      { offset: next, length: 2 ** 39 + 1 },
    )) {
      expect([offset, zero, zero]).toEqual([next, isHole(offset), isHole(offset + length - 1)]);
      next += length;
    }
    expect(next).toBe(4096 + 2 ** 39 + 1);
    expect(most).toBeGreaterThan(2);
  },
);

test('rejects if a query that was sent ahead fails', async () => {
  const extents = async (offset: number, length: number) => {
    if (offset > 2 ** 35) throw new Error('unreadable');
    return [{ length, zero: true }];
  };
  await expect(async () => {
    for await (const { offset } of extentsIn({ extents }, { offset: 0, length: 2 ** 40 }))
      expect(offset).toBeLessThanOrEqual(2 ** 35);
  }).rejects.toThrow('unreadable');
});
