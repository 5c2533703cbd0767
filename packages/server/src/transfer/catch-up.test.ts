import { afterEach, expect, test, vi } from 'vitest';
import { catchUp } from './catch-up.ts';

afterEach(() => void vi.restoreAllMocks());

test.each([
  ['a quick first pass', [1, 1], 1],
  ['passes that reach the goal', [60, 10, 2, 1], 3],
  ['a slow node, on which even an empty pass misses the goal', [5, 6, 5, 5], 2],
  ['passes that keep getting shorter', [1000, 500, 250, 125, 60], 4],
])('counts the passes for %s', async (_name, seconds, expected) => {
  let [now, passes] = [0, 0];
  vi.spyOn(performance, 'now').mockImplementation(() => now);
  await catchUp(3000, async () => {
    now += 1000 * (seconds[passes++] ?? 0);
    return true;
  });
  expect(passes).toBe(expected);
});

test('ends when the guest has stopped', async () => {
  const pass = vi.fn(async () => false);
  await catchUp(0, pass);
  expect(pass).toHaveBeenCalledOnce();
});
