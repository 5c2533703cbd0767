import { partial } from '@ryokan/api/testing/partial.ts';
import { expect, onTestFinished, test, vi } from 'vitest';
import type { QmpClient } from '../../guests/qemu/qmp/client.ts';
import { followDisks, followMemory } from './convergence.ts';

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

test.each([
  [[221, 196, 175, 142, 112, 83], 0],
  [[28, 47, 32, 48, 44, 32], 1],
])('disks with %j MiB left throttle the writes %i times', async (samples, count) => {
  const now = vi.spyOn(performance, 'now').mockReturnValue(0);
  onTestFinished(() => now.mockRestore());
  const execute = vi.fn();
  const qmp = partial<QmpClient>({ greeting: { version: { qemu: { major: 10 } } }, execute });
  const onPoll = followDisks(qmp, [{ job: 'disk', nodes: [] }], { log() {}, progress() {} });
  for (const [index, mib] of samples.entries()) {
    const sent = (index + 1) * 32 * 1024 ** 2;
    now.mockReturnValue((index + 1) * 5000);
    execute.mockResolvedValue([
      { id: 'disk', status: 'running', 'current-progress': sent, 'total-progress': sent + mib * 1024 ** 2 },
    ]);
    await onPoll();
  }
  expect(execute.mock.calls.filter(([command]) => command === 'block-job-change')).toHaveLength(count);
});

test('keeps the allowed pause while a long pass advances, although QEMU syncs every 5 s', async () => {
  const execute = vi.fn();
  const onPoll = followMemory(partial<QmpClient>({ execute }), 100, { log() {}, progress() {} });
  const [total, sentPerSync, changedPerSync] = [32e9, 550e6, 150e6];
  for (let syncs = 1, remaining = total; remaining > 0; syncs++, remaining -= sentPerSync - changedPerSync)
    await onPoll({ ram: { total, transferred: syncs * sentPerSync, remaining, 'dirty-sync-count': syncs } });
  expect(execute).not.toHaveBeenCalled();
});
