import { expect, test } from 'vitest';
import { rollbackReserve } from './rollback-log.ts';

test.each([
  [50_000, 2048],
  [1000, 500],
  [200, 128],
])('with %i MiB free at first, the rollback log leaves %i MiB', (bavail, reserve) => {
  const bsize = 1024 ** 2;
  expect(rollbackReserve({ bavail, blocks: 100_000, bsize })).toBe(reserve * bsize);
});
