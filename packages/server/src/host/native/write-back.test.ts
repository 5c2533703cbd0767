import { setTimeout } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { waitUntil } from '../../util/wait-until.ts';
import { withRepeatedFlush } from './write-back.ts';

test('rejects if a flush has failed although the work succeeds', async () => {
  let calls = 0;
  const flush = async () => {
    if (++calls === 2) throw new Error('write error');
  };
  const work = () => waitUntil(() => calls === 2, { intervalMs: 1 });
  await expect(withRepeatedFlush(flush, 1, work)).rejects.toThrow('write error');
});

test('waits for the flush in progress before it reports the error of the work', async () => {
  let state = 'idle';
  const flush = async () => {
    state = 'flushing';
    await setTimeout(50);
    state = 'flushed';
  };
  const work = async () => {
    await waitUntil(() => state === 'flushing', { intervalMs: 1 });
    throw new Error('aborted');
  };
  await expect(withRepeatedFlush(flush, 1, work)).rejects.toThrow('aborted');
  expect(state).toBe('flushed');
});
