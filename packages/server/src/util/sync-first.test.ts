import { afterEach, expect, test, vi } from 'vitest';
import { mapSyncFirst } from './sync-first.ts';

afterEach(() => vi.useRealTimers());

const slow = async (item: number) => `async ${item}`;

test('uses the asynchronous call only for the items that the synchronous one leaves', async () => {
  vi.useFakeTimers();
  const results = await mapSyncFirst([1, 2, 3], (item) => (item === 2 ? undefined : `sync ${item}`), slow);
  expect(results).toEqual(['sync 1', 'async 2', 'sync 3']);
});

test('stops blocking after a slow call', async () => {
  vi.useFakeTimers();
  const blocking = (item: number) => {
    vi.advanceTimersByTime(10);
    return `sync ${item}`;
  };
  expect(await mapSyncFirst([1, 2, 3], blocking, slow)).toEqual(['sync 1', 'async 2', 'async 3']);
});
