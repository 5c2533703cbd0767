import { expect, it } from 'vitest';
import { daysUntilFull } from './forecast.ts';

const gib = 1024 ** 3;
const points = (perDay: number, days: number) =>
  Array.from({ length: days * 2 + 1 }, (_, i) => ({
    time: 1e9 + i * 43_200,
    used: 100 * gib + (i / 2) * perDay,
  }));

it('extrapolates the recent growth linearly', () => {
  expect(daysUntilFull(points(10 * gib, 30), 230 * gib)).toBeCloseTo(23);
});

it('returns undefined without growth or with less than two days of data', () => {
  expect(daysUntilFull(points(0, 30), gib)).toBeUndefined();
  expect(daysUntilFull(points(-gib, 30), gib)).toBeUndefined();
  expect(daysUntilFull(points(gib, 1), gib)).toBeUndefined();
  expect(daysUntilFull([], gib)).toBeUndefined();
});

it.each([1, 5, 10])('does not extrapolate one import at point %i', (start) => {
  const withImport = (perDay: number) =>
    points(perDay, 5).map(({ time, used }, i) => ({
      time,
      used: used + (i < start ? 0 : i === start ? 200 : 500) * gib,
    }));
  expect(daysUntilFull(withImport(0), 400 * gib)).toBeUndefined();
  expect(daysUntilFull(withImport(gib), 400 * gib)).toBeCloseTo(400);
});

it('extrapolates a step that repeats every week', () => {
  const weekly = points(0, 30).map(({ time }, i) => ({ time, used: Math.floor(i / 14) * 70 * gib }));
  expect(daysUntilFull(weekly, 100 * gib)).toBeLessThan(14);
});
