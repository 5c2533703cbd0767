import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { MemoryStore } from '../../config-store/memory-store.ts';
import { jobsCheck } from './health.ts';

beforeEach(() => void vi.useFakeTimers({ toFake: ['Date'], now: new Date(2027, 0, 1, 12) }));
afterEach(() => void vi.useRealTimers());

const job = (type: string, more = '') => ({
  path: 'jobs.cfg',
  text: `${type}: j\n\tschedule 12:00\n${more}`,
});
const findingsIn = async (store: MemoryStore) =>
  (await jobsCheck(store, () => true).run()).map(({ texts }) => texts?.text?.id);

test.each([
  ['realm-sync', 'ok', 25, []],
  ['realm-sync', 'failed', 1, ['health.jobFailed']],
  ['realm-sync', 'ok', 31, ['health.jobOverdue']],
  ['snapshot', 'warning', 1, ['health.jobWarned']],
  ['snapshot', 'running', 25, ['health.jobOverdue']],
  ['vzdump', 'failed', 1, ['health.jobFailed']],
])('rates a daily %s job whose last run is %s after %i hours', async (type, status, hours, expected) => {
  const store = new MemoryStore();
  const text = JSON.stringify([{ time: Date.now() / 1000, status, guests: {} }]);
  await store.commit([], [job(type), { path: `jobs-state/${type}-j.runs/a`, text }]);
  vi.advanceTimersByTime(hours * 3600_000);
  expect(await findingsIn(store)).toEqual(expected);
});

test('expects no result for the time in which a job was disabled', async () => {
  const store = new MemoryStore();
  await store.commit([], [job('realm-sync', '\tenabled 0\n')]);
  vi.advanceTimersByTime(9 * 86_400_000);
  await store.commit([], [job('realm-sync')]);
  expect(await findingsIn(store)).toEqual([]);
});
