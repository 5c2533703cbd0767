import { afterEach, expect, test, vi } from 'vitest';
import { SharedWorkers } from './shared-workers.ts';

afterEach(() => void vi.useRealTimers());

function sharedWorkers(): SharedWorkers<number> {
  let count = 0;
  return new SharedWorkers(async () => ++count);
}

test('gives concurrent tasks one worker, up to a limit', async () => {
  const shared = sharedWorkers();
  const workers = await Promise.all(Array.from({ length: 65 }, () => shared.take()));
  expect(workers).toEqual([...Array(64).fill(1), 2]);
});

test('returns a worker only after its last task', async () => {
  const shared = sharedWorkers();
  await Promise.all([shared.take(), shared.take()]);
  expect([shared.release(1, false), shared.release(1, false)]).toEqual(['busy', 'idle']);
  expect(await shared.take()).toBe(2);
});

test('retires a worker in which a task has failed', async () => {
  const shared = sharedWorkers();
  await Promise.all([shared.take(), shared.take()]);
  expect(shared.release(1, true)).toBe('busy');
  expect(await shared.take()).toBe(2);
  expect(shared.release(1, false)).toBe('spent');
});

test('avoids a worker that has died or has been silent', async () => {
  vi.useFakeTimers({ toFake: ['performance'] });
  const shared = sharedWorkers();
  shared.forget(await shared.take());
  expect(await shared.take()).toBe(2);
  vi.advanceTimersByTime(5000);
  expect(await shared.take()).toBe(3);
});

test('asks for a worker again after none could be started', async () => {
  const takeWorker = vi
    .fn<() => Promise<number>>()
    .mockRejectedValueOnce(new Error('none'))
    .mockResolvedValue(1);
  const shared = new SharedWorkers(takeWorker);
  await expect(shared.take()).rejects.toThrow('none');
  expect(await shared.take()).toBe(1);
});

test('retires the worker of an earlier daemon after its tasks', () => {
  const shared = sharedWorkers();
  shared.adopt(9, 2);
  expect([shared.release(9, false), shared.release(9, false)]).toEqual(['busy', 'spent']);
});
