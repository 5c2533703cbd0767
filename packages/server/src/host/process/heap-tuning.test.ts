import { join } from 'node:path';
import v8 from 'node:v8';
import { partial } from '@ryokan/api/testing/partial.ts';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { run } from './exec.ts';
import { compactHeapWhenIdle, workerFlags } from './heap-tuning.ts';

const state = { heapMB: 0, utilization: 0, collections: 0 };

beforeEach(() => {
  Object.assign(state, { heapMB: 40, utilization: 0, collections: 0 });
  vi.useFakeTimers({ toFake: ['setTimeout', 'Date'] });
  vi.stubGlobal('performance', { now: Date.now, eventLoopUtilization: () => state });
  vi.stubGlobal('gc', () => Object.assign(state, { heapMB: 30, collections: state.collections + 1 }));
  vi.spyOn(v8, 'getHeapStatistics').mockImplementation(() =>
    partial({ total_physical_size: state.heapMB * 1e6 }),
  );
  vi.spyOn(process, 'cpuUsage').mockReturnValue({ user: 100_000, system: 0 });
});
afterEach(() => {
  vi.useRealTimers();
  vi.unstubAllGlobals();
  vi.restoreAllMocks();
});

function collectionsAfter(seconds: number) {
  vi.advanceTimersByTime(seconds * 1000);
  return state.collections;
}

test('collects after startup, and again only when the heap has grown', () => {
  compactHeapWhenIdle();
  expect(collectionsAfter(1)).toBe(1);
  state.heapMB = 31;
  expect(collectionsAfter(600)).toBe(1);
  state.heapMB = 35;
  expect(collectionsAfter(5)).toBe(2);
});

test('waits until the event loop is quiet and the process has no task', () => {
  let hasTask = true;
  compactHeapWhenIdle(() => !hasTask);
  expect(collectionsAfter(60)).toBe(0);
  [hasTask, state.utilization] = [false, 0.5];
  expect(collectionsAfter(60)).toBe(0);
  state.utilization = 0;
  expect(collectionsAfter(5)).toBe(1);
});

test('returns the memory of a real process to the system', async () => {
  vi.useRealTimers();
  vi.unstubAllGlobals();
  const script = `
    import { compactHeapWhenIdle } from ${JSON.stringify(join(import.meta.dirname, 'heap-tuning.ts'))};
    let objects = Array.from({ length: 3e6 }, (_, index) => ({ index }));
    const before = process.memoryUsage.rss();
    objects = undefined;
    const collect = gc;
    globalThis.gc = (options) => {
      collect(options);
      console.log(before - process.memoryUsage.rss());
      process.exit();
    };
    compactHeapWhenIdle();
    setTimeout(() => {}, 60_000);`;
  const { stdout } = await run(process.execPath, [...workerFlags, '--input-type=module', '--eval', script]);
  expect(Number(stdout)).toBeGreaterThan(80e6);
}, 90_000);

test('pauses for 50 s after a collection that took 100 ms, except after the first', () => {
  compactHeapWhenIdle();
  expect(collectionsAfter(1)).toBe(1);
  state.heapMB = 60;
  expect(collectionsAfter(5)).toBe(2);
  state.heapMB = 60;
  expect(collectionsAfter(45)).toBe(2);
  expect(collectionsAfter(10)).toBe(3);
});
