import { expect, test, vi } from 'vitest';
import { wakeFromSleep } from './wake-from-sleep.ts';

test.each([
  ['suspended', [['system_wakeup']]],
  ['running', []],
  ['paused', []],
])('wakes a VM only if it sleeps: %s', async (status, calls) => {
  const execute = vi.fn();
  await wakeFromSleep({ execute }, status, 0);
  expect(execute.mock.calls).toEqual(calls);
});
