import { expect, test } from 'vitest';
import { type LiveGuest, updateRow } from './overview.ts';
import type { UpdateState } from './state.ts';

const now = 1_800_000_000;
const day = 86_400;
const found = { count: 0, security: 0, held: 0, needsReboot: false, names: [] };
const checked = (age: number, more = {}): UpdateState => ({
  packages: { time: now - age, found: { ...found, ...more } },
});
const rowOf = (state: UpdateState, guest: Partial<LiveGuest> = {}) =>
  updateRow(
    state,
    {
      kind: 'system',
      status: 'running',
      uptime: 30 * day,
      canRollBackTo: () => true,
      isTaskRunning: () => false,
      ...guest,
    },
    now,
  );

test.each([
  ['was never checked', {}, {}],
  ['has a stale check', checked(8 * day), {}],
  ['has a check from the future', checked(-30 * day), {}],
  ['has a failed check', { packages: { time: now, problem: 'no agent' } }, {}],
  ['is stopped', checked(60), { status: 'stopped' }],
  ['is on an offline node', checked(60), { status: 'unknown' }],
])('shows no count for a guest that %s', (_title, state, guest) => {
  const row = rowOf(state, guest);
  expect(row).toMatchObject({ state: 'unknown', reason: expect.any(String) });
  expect(row).not.toHaveProperty('updates');
});

test('calls a stack current only if its packages and its images are known', () => {
  expect(rowOf(checked(60), { kind: 'stack' }).state).toBe('unknown');
  expect(rowOf({ ...checked(60), images: { time: now, found: [] } }, { kind: 'stack' }).state).toBe(
    'current',
  );
});

test('drops the need for a reboot once the guest has restarted', () => {
  const state = checked(3600, { needsReboot: true });
  expect([rowOf(state).reboot, rowOf(state, { uptime: 60 }).reboot]).toEqual([1, 0]);
});

test('shows an update whose task has died as failed, with its way back', () => {
  const last = { time: now, upid: 'UPID', result: 'running', snapshot: 'before' } as const;
  expect(rowOf({ last }, { isTaskRunning: () => true }).state).toBe('updating');
  expect(rowOf({ last })).toMatchObject({ state: 'failed', snapshot: 'before' });
  expect(rowOf({ last }, { canRollBackTo: () => false })).not.toHaveProperty('snapshot');
});
