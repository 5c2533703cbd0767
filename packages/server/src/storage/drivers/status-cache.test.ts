import { setTimeout as sleep } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { KeptStatus } from './status-cache.ts';

const times = { holds: 50, failureHolds: 50, patience: 20 };

test('does not block on an unresponsive server and detects when it recovers', async () => {
  let asked = 0;
  let isBack = false;
  const status = new KeptStatus(async () => {
    asked++;
    if (isBack) return 'there';
    await sleep(100);
    throw new Error('gone');
  }, times);
  const look = async () => {
    const begin = performance.now();
    const text = await status.look().catch((error: Error) => error.message);
    return { text, isQuick: performance.now() - begin < 60 };
  };
  const late = { text: 'the server has not answered yet', isQuick: true };
  expect(await Promise.all([look(), look()])).toEqual([late, late]);
  await expect(status.now()).rejects.toThrow('gone');
  expect(asked).toBe(1);
  isBack = true;
  await sleep(60);
  // The cached failure is returned while the status is refreshed in the background.
  expect(await look()).toEqual({ text: 'gone', isQuick: true });
  expect(await look()).toEqual({ text: 'there', isQuick: true });
  expect(asked).toBe(2);
});
