import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { type PendingWork, type Resumable, resumeIntervalMs, Supervisor, supervise } from './resume.ts';

let pending: PendingWork[];
let actions: string[];
let isShuttingDown: boolean;
const log = { error: vi.fn(), warn: vi.fn() };

beforeEach(() => {
  vi.useFakeTimers();
  [pending, actions, isShuttingDown] = [[{ id: 'a' }], [], false];
});
afterEach(() => void vi.useRealTimers());

const kind = (more: Partial<Resumable> = {}): Resumable => ({
  name: 'the test',
  pending: () => pending,
  resume: async ({ id }) => actions.push(`${id} at ${performance.now() / 1000}`),
  ...more,
});
const start = (...kinds: Resumable[]) => onTestFinished(supervise(kinds, () => isShuttingDown, log));
const rounds = (count: number) => vi.advanceTimersByTimeAsync(count * resumeIntervalMs);
const backoff = { firstMs: 5000, maxMs: 20_000 };
const giveUp = async () => {
  actions.push('gave up');
  pending = [];
};

test('pauses longer after each attempt, and gives up at the limit', async () => {
  start(kind({ backoff, immediately: true, limit: { maxAttempts: 4, giveUp } }));
  await rounds(30);
  expect(actions).toEqual(['a at 0', 'a at 10', 'a at 30', 'a at 50', 'gave up']);
});

test('keeps the backoff while a task runs, and resets it when the work is done', async () => {
  start(kind({ backoff: { firstMs: 60_000, maxMs: 60_000 } }));
  for (const state of [pending, [{ id: 'a', isBusy: true }], pending, [], pending]) {
    pending = state;
    await rounds(1);
  }
  expect(actions).toEqual(['a at 5', 'a at 25']);
});

test('starts the first pause only when the task has ended', async () => {
  start(kind({ backoff, waitsFirst: true }));
  pending = [{ id: 'a', isBusy: true }];
  await rounds(3);
  pending = [{ id: 'a' }];
  await rounds(2);
  expect(actions).toEqual(['a at 25']);
});

test('uses the attempts that a record has counted before a restart', async () => {
  pending = [
    { id: 'waiting', attempts: { count: 1, elapsedMs: 9000 } },
    { id: 'due', attempts: { count: 1, elapsedMs: 10_000 } },
    { id: 'hopeless', attempts: { count: 3 } },
  ];
  await new Supervisor(kind({ backoff, limit: { maxAttempts: 3, giveUp } })).round();
  expect(actions).toEqual(['due at 0', 'gave up']);
});

test('starts nothing once a shutdown has begun, even within a round', async () => {
  pending = [{ id: 'a' }, { id: 'b' }];
  const resume = async ({ id }: PendingWork) => {
    actions.push(id);
    isShuttingDown = true;
  };
  start(kind({ resume }));
  await rounds(3);
  expect(actions).toEqual(['a']);
});

test('continues after work that fails or hangs, and logs the failure', async () => {
  pending = [{ id: 'a' }, { id: 'b' }];
  const resume = async ({ id }: PendingWork) =>
    id === 'a' ? Promise.reject(new Error('offline')) : actions.push(id);
  let release = () => {};
  const hang = new Promise<void>((resolve) => {
    release = resolve;
  });
  start(kind({ resume: () => hang }), kind({ resume }));
  await rounds(2);
  release();
  expect(actions).toEqual(['b', 'b']);
  expect(log.warn.mock.calls).toMatchObject([[{ err: { message: 'a: offline' } }, 'the test failed']]);
});

test('skips work that was done while it waited for the lock', async () => {
  const withLock = (round: () => Promise<void>) => {
    pending = [{ id: 'b' }];
    return round();
  };
  await new Supervisor(kind({ withLock })).round();
  expect(actions).toEqual(['b at 0']);
});
