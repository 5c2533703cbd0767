import { setTimeout as sleep } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { mapConcurrent } from './map-concurrent.ts';

test('processes every index without exceeding the concurrency limit', async () => {
  const done: number[] = [];
  let [running, maxRunning] = [0, 0];
  await mapConcurrent(10, 3, async (index) => {
    maxRunning = Math.max(maxRunning, ++running);
    await sleep(1);
    running--;
    done.push(index);
  });
  expect(done.sort((a, b) => a - b)).toEqual([0, 1, 2, 3, 4, 5, 6, 7, 8, 9]);
  expect(maxRunning).toBe(3);
});

test('starts no new work after a failure and waits for work in progress', async () => {
  const ended: number[] = [];
  const work = async (index: number) => {
    if (index === 1) throw new Error('the second one');
    await sleep(5);
    ended.push(index);
  };
  await expect(mapConcurrent(100, 3, work)).rejects.toThrow('the second one');
  expect(ended.sort()).toEqual([0, 2]);
});
