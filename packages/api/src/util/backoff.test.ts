import { expect, test } from 'vitest';
import { backoffMs } from './backoff.ts';

test('doubles the pause up to the maximum', () => {
  const pauses = [-1, 0, 1, 2, 3, 5000].map((count) => backoffMs({ firstMs: 100, maxMs: 500 }, count));
  expect(pauses).toEqual([100, 100, 200, 400, 500, 500]);
});

test('keeps a pause of zero after any number of attempts', () => {
  expect(backoffMs({ firstMs: 0, maxMs: 0, factor: 1.3 }, 5000)).toBe(0);
});
