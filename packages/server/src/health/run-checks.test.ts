import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { finding, type HealthCheck } from '../host/health-check.ts';
import { createLogger } from '../host/log.ts';
import { runHealthChecks } from './run-checks.ts';

const log = createLogger('test', 'silent');
const healthy: HealthCheck = { id: 'healthy', run: () => [] };

test('returns the findings in the order of the checks, even if an earlier check is slower', async () => {
  const [first, second] = [finding('first', 'info', 'First'), finding('second', 'danger', 'Second')];
  const checks = [{ id: 'slow', run: () => nextTurn([first]) }, healthy, { id: 'fast', run: () => [second] }];
  expect(await runHealthChecks(checks, log)).toEqual([first, second]);
});

const error = new Error('unreadable');

test.each<HealthCheck>([
  {
    id: 'throws',
    run() {
      throw error;
    },
  },
  { id: 'rejects', run: () => Promise.reject(error) },
])('rejects instead of reporting a healthy node if a check $id', async (check) => {
  await expect(runHealthChecks([healthy, check, healthy], log)).rejects.toBe(error);
});
