import { expect, test } from 'vitest';
import { requireQemuConfig } from '../config.ts';
import { shouldSyncClock } from './clock.ts';

test.each([
  ['1', undefined, false],
  ['1', true, true],
  ['1,sync-time-on-resume=1', undefined, true],
  ['1,sync-time-on-resume=1', false, false],
  ['0,sync-time-on-resume=1', true, false],
  ['1,sync-time-on-resume=1,later=x', undefined, true],
])('decides whether to set the clock for agent %s and the parameter %s', (agent, override, expected) => {
  expect(shouldSyncClock({ agent }, override)).toBe(expected);
});

test('keeps members of later versions in agent and meta', () => {
  const properties = { agent: '1,later=x', meta: 'ctime=1,later=x,uid=abcdefghijklmnopqrst' };
  expect(requireQemuConfig(properties, 100)).toEqual(properties);
});
