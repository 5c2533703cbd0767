import { backupJobs, guestsNotBackedUp } from '@ryokan/api/methods/backup/backup-jobs.ts';
import { guestBackupStates } from '@ryokan/api/methods/backup/backup-verification.ts';
import { healthReport } from '@ryokan/api/methods/cluster/health.ts';
import { haStatus } from '@ryokan/api/methods/ha/ha-status.ts';
import { replicationList } from '@ryokan/api/methods/migration/replication.ts';
import { expect, test, vi } from 'vitest';
import { callKey, queryClient } from './query.ts';
import type { Resource, ResourceChange } from './rows.ts';
import { changesStatus, refreshStatus } from './status-refresh.ts';

test('a change of state, a new row and a removal change the status, but usage figures do not', () => {
  const row: Resource = { id: 'qemu/100', type: 'qemu', status: 'running', cpu: 0.1 };
  const changes = (change: ResourceChange) => changesStatus([row], new Map([[change.id, change]]));
  expect(changes({ ...row, cpu: 0.9 })).toBe(false);
  expect(changes({ ...row, hastate: 'error' })).toBe(true);
  expect(changes({ ...row, id: 'qemu/101' })).toBe(true);
  expect(changes({ id: row.id, removed: 1 })).toBe(true);
});

test('invalidates the reports behind the badges', async ({ onTestFinished }) => {
  vi.useFakeTimers();
  onTestFinished(() => {
    queryClient.clear();
    vi.useRealTimers();
  });
  const methods = [backupJobs, guestBackupStates, guestsNotBackedUp, haStatus, healthReport, replicationList];
  for (const method of methods) queryClient.setQueryData(callKey(method, {}), []);
  refreshStatus();
  await vi.advanceTimersByTimeAsync(2_000);
  for (const method of methods)
    expect(queryClient.getQueryState(callKey(method, {}))?.isInvalidated, method.id).toBe(true);
});
