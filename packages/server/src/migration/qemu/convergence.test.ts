import { partial } from '@ryokan/api/testing/partial.ts';
import { expect, test, vi } from 'vitest';
import type { QmpClient } from '../../guests/qemu/qmp/client.ts';
import { followMemory } from './convergence.ts';

test.each([
  [[64, 32, 16, 8, 4, 2, 1], 100, []],
  [[64, 60, 62, 61, 60, 63, 60], 100, [200, 400]],
  [[64, 64, 64, 64, 64, 64, 64], 1_500_000, [2_000_000]],
])('passes with %j left raise an allowed pause of %i ms to %j', async (passes, downtimeMs, limits) => {
  const execute = vi.fn();
  const onPoll = followMemory(partial<QmpClient>({ execute }), downtimeMs, { log() {}, progress() {} });
  for (const [index, remaining] of passes.entries())
    await onPoll({ ram: { total: 64, transferred: 64 * index, remaining, 'dirty-sync-count': index + 1 } });
  expect(execute.mock.calls.map(([, args]) => args['downtime-limit'])).toEqual(limits);
});

test('keeps the allowed pause while a long pass advances, although QEMU syncs every 5 s', async () => {
  const execute = vi.fn();
  const onPoll = followMemory(partial<QmpClient>({ execute }), 100, { log() {}, progress() {} });
  const [total, sentPerSync, changedPerSync] = [32e9, 550e6, 150e6];
  for (let syncs = 1, remaining = total; remaining > 0; syncs++, remaining -= sentPerSync - changedPerSync)
    await onPoll({ ram: { total, transferred: syncs * sentPerSync, remaining, 'dirty-sync-count': syncs } });
  expect(execute).not.toHaveBeenCalled();
});
