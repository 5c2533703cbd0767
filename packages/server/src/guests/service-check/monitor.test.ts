import { expect, test } from 'vitest';
import { processStat } from '../../host/process/procfs.ts';
import { serviceCheckOf } from './definition.ts';
import { ServiceMonitor } from './monitor.ts';
import type { ProbeResult } from './types.ts';

function setUp(properties: Record<string, string>, count = 1) {
  const own = { pid: process.pid, startTime: processStat(process.pid)?.startTime ?? 0 };
  const guests = Array.from({ length: count }, (_, index) => ({ vmid: 100 + index, process: own }));
  const state = { now: 0, probes: 0, passes: false, isPending: false, isPaused: false };
  const monitor = new ServiceMonitor({
    running: () => guests,
    isPaused: () => state.isPaused,
    checkOf: () => serviceCheckOf('lxc', properties),
    async probe(): Promise<ProbeResult> {
      state.probes++;
      if (state.isPending) return { outcome: 'pending', reason: 'too early' };
      return state.passes ? { outcome: 'pass' } : { outcome: 'fail', reason: 'no' };
    },
    onChange: () => {},
    now: () => state.now,
  });
  const after = async (seconds: number) => {
    for (const end = state.now + seconds; state.now < end; state.now += 2) {
      monitor.round(new AbortController().signal);
      await new Promise(setImmediate);
    }
    return monitor.verdict({ vmid: 100, process: own })?.state;
  };
  return { state, monitor, after };
}

test('counts failures only after the start period or the first pass, and only in a row', async () => {
  const { state, after } = setUp({ check: 'tcp:80', 'check-timing': 'start=3600,interval=10' });
  expect(await after(200)).toBe('starting');
  state.passes = true;
  expect(await after(20)).toBe('healthy');
  state.passes = false;
  expect([await after(20), await after(20)]).toEqual(['healthy', 'unhealthy']);
  state.passes = true;
  expect(await after(12)).toBe('healthy');
  Object.assign(state, { passes: false, isPaused: true });
  expect(await after(100)).toBe('healthy');
});

test('never shows a service as healthy while its check is pending, and counts the failures after that', async () => {
  const { state, after } = setUp({ check: 'tcp:80', 'check-timing': 'start=3600,interval=10' });
  const verdictWith = (changes: Partial<typeof state>) => {
    Object.assign(state, changes);
    return after(40);
  };
  expect(await verdictWith({ isPending: true })).toBe('starting');
  expect(await verdictWith({ isPending: false })).toBe('unhealthy');
  expect(await verdictWith({ isPending: true })).toBe('unhealthy');
  expect(await verdictWith({ isPending: false, passes: true })).toBe('healthy');
  expect(await verdictWith({ isPending: true })).toBe('starting');
});

test('keeps the verdict unless the check itself changes', async () => {
  const properties = { check: 'tcp:80', 'check-timing': 'start=0', memory: '64' };
  const { monitor, after } = setUp(properties);
  expect(await after(40)).toBe('unhealthy');
  properties.memory = '128';
  monitor.reconsider(100);
  expect(await after(0)).toBe('unhealthy');
  properties.check = 'none';
  monitor.reconsider(100);
  expect(await after(0)).toBeUndefined();
});

test('runs the short check of an image less often when many guests have it', async () => {
  const image = JSON.stringify({ Healthcheck: { Test: ['CMD', 'true'], Interval: 1e9 } });
  const { state, after } = setUp({ 'oci-config': image }, 50);
  state.passes = true;
  expect(await after(600)).toBe('healthy');
  expect(state.probes).toBeLessThan(600);
});

test.each([
  [{ Test: ['NONE'] }, undefined],
  [{ Test: 'CMD true' }, undefined],
  [
    { Test: ['CMD', 'test 1'], Interval: 60e9, Timeout: -1 },
    { probe: { command: ['test 1'] }, timeoutSeconds: 30, startSeconds: 180 },
  ],
  [
    { Test: ['CMD-SHELL', 'test 1'], StartPeriod: 1e30 },
    { probe: { command: ['/bin/sh', '-c', 'test 1'] }, startSeconds: 3600 },
  ],
])('reads the HEALTHCHECK %j of an image', (Healthcheck, expected) => {
  const check = serviceCheckOf('lxc', { 'oci-config': JSON.stringify({ Healthcheck }) });
  expect({ check }).toMatchObject({ check: expected });
});
