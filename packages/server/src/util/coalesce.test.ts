import { expect, test } from 'vitest';
import { Coalescer } from './coalesce.ts';

test('callers that arrive during a run share the next run', async () => {
  const runs = new Coalescer<number>();
  let started = 0;
  const ends: (() => void)[] = [];
  const work = async () => {
    const number = ++started;
    await new Promise<void>((end) => ends.push(end));
    return number;
  };
  const first = runs.run('a', work);
  const shared = [runs.run('a', work), runs.run('a', work)];
  const other = runs.run('b', work);
  expect(started).toBe(2);
  for (const end of ends.splice(0)) end();
  expect([await first, await other]).toEqual([1, 2]);
  await expect.poll(() => ends.length).toBe(1);
  const late = runs.run('a', work);
  ends.splice(0)[0]?.();
  expect(await Promise.all(shared)).toEqual([3, 3]);
  await expect.poll(() => ends.length).toBe(1);
  ends.splice(0)[0]?.();
  expect(await late).toBe(4);
});

test('a failed run does not block the next run', async () => {
  const runs = new Coalescer<number>();
  const first = runs.run('a', () => Promise.reject(new Error('offline')));
  const second = runs.run('a', async () => 2);
  await expect(first).rejects.toThrow('offline');
  expect(await second).toBe(2);
  expect(await runs.run('a', async () => 3)).toBe(3);
});
