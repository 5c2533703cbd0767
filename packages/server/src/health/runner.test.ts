import { EventEmitter, once } from 'node:events';
import { expect, test } from 'vitest';
import { finding } from '../host/health-check.ts';
import { createLogger } from '../host/log.ts';
import { CheckRunner } from './runner.ts';

const log = createLogger('test', 'silent');

test('runs a slow check only when it is due or all checks are requested', async () => {
  let [now, runs] = [0, 0];
  const run = () => {
    runs++;
    return [];
  };
  const runner = new CheckRunner([{ id: 'slow', intervalMs: 3600_000, run }], log, () => now);
  const runsAfter = async (mode: 'due' | 'quick' | 'all') =>
    (await runner.results(mode, true, 60_000)) && runs;
  expect([await runsAfter('due'), await runsAfter('quick'), await runsAfter('all')]).toEqual([1, 1, 2]);
  now += 3600_000;
  expect(await runsAfter('due')).toBe(3);
});

test('lets other work run between checks that start together', async () => {
  const order: string[] = [];
  const run = () => {
    order.push('check');
    setImmediate(() => order.push('request'));
    return [];
  };
  await new CheckRunner(
    [
      { id: 'a', run },
      { id: 'b', run },
    ],
    log,
  ).results('all', true, 60_000);
  expect(order.slice(0, 3)).toEqual(['check', 'request', 'check']);
});

test('runs a slow check on request if its inputs have changed', async () => {
  let [inputs, runs] = ['a', 0];
  const run = () => {
    runs++;
    return [];
  };
  const runner = new CheckRunner(
    [{ id: 'slow', intervalMs: 3600_000, inputs: () => inputs, run }],
    log,
    () => 0,
  );
  const runsAfter = async (mode: 'due' | 'quick') => (await runner.results(mode, true, 60_000)) && runs;
  expect([await runsAfter('due'), await runsAfter('quick')]).toEqual([1, 1]);
  inputs = 'b';
  expect([await runsAfter('due'), await runsAfter('quick'), await runsAfter('quick')]).toEqual([1, 2, 2]);
});

test('reports a check that outlasts a refresh or hangs as unknown, and does not start it again', async () => {
  let [now, runs] = [0, 0];
  const run = () => (++runs === 1 ? [] : new Promise<never>(() => {}));
  const runner = new CheckRunner([{ id: 'hung', run }], log, () => now);
  await runner.results('all', true, 60_000);
  expect(await runner.results('all', true, 1)).toMatchObject([
    { complete: 0, findings: [{ id: 'unfinished-hung', severity: 'unknown' }] },
  ]);
  expect(await runner.results('quick', true, 1)).toMatchObject([{ complete: 1, findings: [] }]);
  now += 600_000;
  expect(await runner.results('all', true, 60_000)).toMatchObject([
    { complete: 0, findings: [{ id: 'unchecked-hung', severity: 'unknown' }] },
  ]);
  expect(runs).toBeLessThanOrEqual(2);
});

test('lets a check measure again only when all checks are requested', async () => {
  const calls: string[] = [];
  const run = () => {
    calls.push('run');
    return [];
  };
  const runner = new CheckRunner(
    [{ id: 'usage', refresh: async () => void calls.push('refresh'), run }],
    log,
  );
  for (const mode of ['quick', 'all'] as const) await runner.results(mode, true, 60_000);
  expect(calls).toEqual(['run', 'refresh', 'run']);
});

test.each(['all', 'quick'] as const)(
  'repeats a run that began before the remedy in the mode %s',
  async (mode) => {
    let [isBroken, runs] = [true, 0];
    const events = new EventEmitter();
    const [started, released] = [once(events, 'start'), once(events, 'release')];
    const run = async () => {
      runs++;
      const findings = isBroken ? [finding('broken', 'danger', 'Broken')] : [];
      events.emit('start');
      await released;
      return findings;
    };
    const inputs = () => String(mode === 'quick' && isBroken);
    const runner = new CheckRunner([{ id: 'slow', intervalMs: 3600_000, inputs, run }], log);
    const first = runner.results('all', true, 60_000);
    await started;
    isBroken = false;
    const later = [runner.results(mode, true, 60_000), runner.results(mode, true, 60_000)];
    events.emit('release');
    expect(await first).toMatchObject([{ complete: 1, findings: [{ id: 'broken' }] }]);
    for (const results of await Promise.all(later))
      expect(results).toMatchObject([{ complete: 1, findings: [] }]);
    expect(runs).toBe(2);
  },
);
