import { expect, test } from 'vitest';
import { withValues } from '../../config-store/documents/section-document.ts';
import { nextRun } from '../../tasks/jobs/jobs.ts';
import { expiredBackups, noJobs } from '../keep/expiry.ts';
import { defaultJobId, firstJob, isUnchangedDefaultJob } from './default-job.ts';

const hourMs = 3600_000;

test('first runs between 6 and 24 hours after the installation, at whatever time that is', () => {
  for (let minutes = 0; minutes < 1440; minutes += 10) {
    const nowMs = new Date(2027, 0, 5, 0, minutes).getTime();
    const waitMs = (nextRun(firstJob(nowMs), nowMs) ?? 0) - nowMs;
    expect(waitMs).toBeGreaterThanOrEqual(6 * hourMs);
    expect(waitMs).toBeLessThanOrEqual(24 * hourMs);
  }
});

test.each([
  { schedule: ['22:00'] },
  { enabled: ['0'] },
  { storage: ['nas'] },
  { 'prune-backups': undefined },
])('counts as changed by the user after %j', (change) => {
  const job = firstJob(Date.now());
  expect(isUnchangedDefaultJob(job)).toBe(true);
  expect(isUnchangedDefaultJob(withValues(job, change))).toBe(false);
});

test('does not keep the backups without an origin from a prune', () => {
  const job = { id: defaultJobId, writesHere: true, copiesHere: false, selectsGuest: true, isActive: true };
  const rules = { ...noJobs, jobs: [{ ...job, retention: { 'keep-daily': 7 } }] };
  const backups = [1, 2].map((day) => ({
    volid: `nas:backup/${day}`,
    ctime: day * 86_400,
    type: 'qemu' as const,
    vmid: 100,
  }));
  expect(expiredBackups(backups, { 'keep-last': 1 }, { kind: 'request' }, rules)).toEqual(['nas:backup/1']);
});
