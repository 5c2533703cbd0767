import { setTimeout as sleep } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { StatusCache } from './status-cache.ts';

const times = { ttlMs: 50, failureTtlMs: 50, timeoutMs: 20 };

test('does not block on an unresponsive server and detects when it recovers', async () => {
  let queryCount = 0;
  let isOnline = false;
  const status = new StatusCache(async () => {
    queryCount++;
    if (isOnline) return 'there';
    await sleep(100);
    throw new Error('gone');
  }, times);
  const readStatus = async () => {
    const begin = performance.now();
    const text = await status.get().catch((error: Error) => error.message);
    return { text, isQuick: performance.now() - begin < 60 };
  };
  const late = { text: 'the server has not answered yet', isQuick: true };
  expect(await Promise.all([readStatus(), readStatus()])).toEqual([late, late]);
  await expect(status.refresh()).rejects.toThrow('gone');
  expect(queryCount).toBe(1);
  isOnline = true;
  await sleep(60);
  // The cached failure is returned while the status is refreshed in the background.
  expect(await readStatus()).toEqual({ text: 'gone', isQuick: true });
  expect(await readStatus()).toEqual({ text: 'there', isQuick: true });
  expect(queryCount).toBe(2);
});
