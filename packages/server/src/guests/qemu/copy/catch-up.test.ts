import { partial } from '@ryokan/api/testing/partial.ts';
import { expect, onTestFinished, test, vi } from 'vitest';
import type { QmpClient } from '../qmp/client.ts';
import { followDisks } from './catch-up.ts';

const mib = 1024 ** 2;

/** Polls every 5 s with the given MiB left. Returns the commands that have changed the job, and its last rate limit. */
async function follow(major: number, speed: number, samples: readonly number[], status = 'running') {
  const now = vi.spyOn(performance, 'now').mockReturnValue(0);
  onTestFinished(() => now.mockRestore());
  const job = { id: 'disk', device: 'disk', status, speed };
  const changes: string[] = [];
  const execute = vi.fn().mockImplementation(async (command, args) => {
    if (!command.startsWith('query-')) changes.push(command);
    job.speed = args?.speed ?? job.speed;
    return [job];
  });
  const qmp = partial<QmpClient>({ greeting: { version: { qemu: { major } } }, execute });
  const onPoll = followDisks(qmp, [{ job: 'disk', nodes: [] }], { log() {} });
  for (const [index, left] of samples.entries()) {
    const sent = (index + 1) * 32 * mib;
    now.mockReturnValue((index + 1) * 5000);
    Object.assign(job, { 'current-progress': sent, 'total-progress': sent + left * mib });
    await onPoll();
  }
  return { changes, speed: job.speed };
}

const outpaced = [28, 47, 32, 48, 44, 32, 40];

test.each([7, 10])('does not change a mirror of QEMU %i that makes progress', async (major) => {
  expect((await follow(major, mib, [221, 196, 175, 142, 112, 83])).changes).toEqual([]);
});

test('throttles the writes of a guest that outpaces the mirror', async () => {
  expect((await follow(10, mib, outpaced)).changes).toEqual(['block-job-change']);
});

test('tolerates a small backlog only after the mirror has become ready', async () => {
  const small = [1.9, 1.3, 1.7, 0.6, 1.5];
  expect((await follow(10, mib, small)).changes).toEqual(['block-job-change']);
  expect((await follow(10, mib, small, 'ready')).changes).toEqual([]);
});

test('doubles the rate limit at every stall if QEMU cannot throttle the writes', async () => {
  expect((await follow(7, mib, outpaced)).speed).toBe(4 * mib);
  expect((await follow(7, 0, outpaced)).changes).toEqual([]);
});
