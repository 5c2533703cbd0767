/** Starts power jobs and update jobs when they are due, and records their results. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { readUserConfig } from '../access/access-documents.ts';
import { loginBlockingReason } from '../access/auth/account-status.ts';
import type { BackupServices } from '../backup/core/services.ts';
import { type Section, sectionValue } from '../config-store/documents/section-document.ts';
import type { ConfigStore } from '../config-store/store.ts';
import { completeRecords, type Run, recordIfPresent, startTrackedRun } from '../tasks/jobs/history.ts';
import type { JobType } from '../tasks/jobs/job-scheduler.ts';
import { jobs, nextRun } from '../tasks/jobs/jobs.ts';
import { selectedGuests } from './jobs.ts';
import type { JobKind } from './kinds.ts';

/** Covers a restart of the daemon. A later run would interrupt guests when nobody expects it. */
const maxDelayMs = 5 * 60_000;

/** One node performs the whole run, so all guests count as its own. */
export const runAt = ({ store, settings }: BackupServices, job: Section, timeMs: number): Run => ({
  time: Math.floor(timeMs / 1000),
  guests: { [settings.node]: selectedGuests(store, job).length },
});

/** Throws unless the job's owner could log in. */
function requireOwner(store: ConfigStore, job: Section): string {
  const owner = sectionValue(job, 'owner') ?? '';
  const reason = loginBlockingReason(readUserConfig(store), owner, Date.now());
  if (reason === undefined) return owner;
  throw new RyokanError(
    'forbidden',
    msg`[power.ownerBlocked] the job cannot run as its owner '${owner}': ${reason}. Save the job to become its owner`,
  );
}

export function ownedJobType(services: BackupServices, kind: JobKind): JobType {
  const { store, tasks } = services;
  const missed = (job: Section, dueMs: number) =>
    recordIfPresent(services, job, { ...runAt(services, job, dueMs), status: 'missed' });
  return {
    type: kind.type,
    repeatsMissed: true,
    // The timer is late too if the machine was suspended or its clock has jumped ahead.
    async start(job, timeMs = Date.now(), dueMs = timeMs) {
      const nowMs = Date.now();
      const recentMs = nextRun(job, Math.max(dueMs - 1, nowMs - maxDelayMs));
      if (recentMs === undefined || recentMs > nowMs) return missed(job, dueMs);
      return startTrackedRun(services, job, runAt(services, job, recentMs), async () =>
        tasks.start(kind.run, { id: job.id }, requireOwner(store, job)),
      );
    },
    missed,
    recover: () => completeRecords(services, jobs(store, kind.type)),
  };
}
