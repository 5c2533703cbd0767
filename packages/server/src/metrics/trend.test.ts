import { expect, it } from 'vitest';
import { trendOf } from './trend.ts';

it('averages two-minute buckets, newest last, with null for gaps', () => {
  const now = 1_200_059;
  const points = [
    { time: 1_199_820, cpu: 1 },
    { time: 1_199_880, cpu: 0.5 },
    { time: 1_199_940, cpu: 1.5 },
    { time: 1_200_000, cpu: 2 },
  ];
  const trend = trendOf(points, 'cpu', 2, now);
  expect(trend).toHaveLength(30);
  expect(trend.slice(-4)).toEqual([null, 0.5, 0.5, 1]);
  expect(trendOf(points, 'mem', 2, now).every((value) => value === null)).toBe(true);
});
