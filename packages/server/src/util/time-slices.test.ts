import { expect, onTestFinished, test, vi } from 'vitest';
import { TimeSlices } from './time-slices.ts';

test('lets other work run while it maps slow items', async () => {
  let nowMs = 0;
  const clock = vi.spyOn(performance, 'now').mockImplementation(() => nowMs);
  onTestFinished(() => clock.mockRestore());
  const order: (number | string)[] = [];
  setImmediate(() => order.push('request'));
  const doubled = await new TimeSlices().map([1, 2, 3], (item) => {
    nowMs += 3;
    order.push(item);
    return 2 * item;
  });
  expect(doubled).toEqual([2, 4, 6]);
  expect(order).toEqual([1, 2, 'request', 3]);
});
