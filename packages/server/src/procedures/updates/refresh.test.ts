import { expect, it } from 'vitest';
import { isDailyRefreshDue, lastDailySlot } from './refresh.ts';

it('gives a node one slot a day, between 01:00 and 06:00', () => {
  const slotAt = (day: number, hour: number) => lastDailySlot('pve1', new Date(2026, 0, day, hour));
  expect(slotAt(10, 6)).toBe(slotAt(11, 0));
  expect(slotAt(11, 6) - slotAt(10, 6)).toBe(86_400);
  expect([1, 2, 3, 4, 5]).toContain(new Date(slotAt(10, 6) * 1000).getHours());
});

it.each([
  ['yesterday', new Date(2026, 0, 9, 12), true],
  ['this morning', new Date(2026, 0, 10, 7), false],
  ['by a clock that was years ahead', new Date(2036, 0, 1), true],
])('decides whether the daily refresh is due if the last one was recorded %s', (_title, last, isDue) => {
  const state = { daily: last.getTime() / 1000 };
  expect(isDailyRefreshDue(state, 'pve1', new Date(2026, 0, 10, 12))).toBe(isDue);
});
