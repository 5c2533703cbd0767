import { expect, test } from 'vitest';
import { planSegment, stagingReserve } from './space.ts';

const mib = 1024 ** 2;

test.each([
  [50_000, 2048],
  [1000, 500],
  [200, 128],
])('with %i MiB free at first, staging leaves %i MiB', (free, reserve) => {
  expect(stagingReserve({ available: free * mib, total: 100_000 * mib })).toBe(reserve * mib);
});

test('stages 16 TiB in fewer than 150 volumes, and leaves space to merge each', () => {
  let count = 0;
  for (let staged = 0; staged < 2 ** 44; count++) {
    const { size, neededBytes } = planSegment(staged, 2048 * mib);
    expect(neededBytes).toBeGreaterThanOrEqual(2 * size + 1024 * mib);
    staged += size;
  }
  expect(count).toBeLessThan(150);
});
