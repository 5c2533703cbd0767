/** Starts snapshot jobs and records their results. */

import { nodeSnapshotJobRun } from '@ryokan/api/methods/guests/snapshot-jobs.ts';
import type { BackupServices } from '../backup/core/services.ts';
import { starterParam, startOnNodes } from '../backup/take/job-runs/run-now.ts';
import { clusterClient } from '../cluster/rpc/cluster-client.ts';
import type { Section } from '../config-store/documents/section-document.ts';
import {
  completeRecords,
  countByNode,
  missedRunTime,
  type Run,
  recordIfPresent,
  startTrackedRun,
} from '../tasks/jobs/history.ts';
import type { JobType } from '../tasks/jobs/job-scheduler.ts';
import { jobs } from '../tasks/jobs/jobs.ts';
import { jobUser } from '../tasks/tasks.ts';
import { guestsOfJob, snapshotJobSection } from './jobs.ts';

export const runAt = ({ store }: BackupServices, job: Section, time: number): Run => ({
  time,
  guests: countByNode(guestsOfJob(store, job)),
});

/** Returns the UPID, or null if only other nodes have work. A job without any guest runs, and ends with a warning. */
async function startHere(
  services: BackupServices,
  job: Section,
  run: Run,
  startedBy?: string,
): Promise<string | null> {
  const { node } = services.settings;
  const nodes = Object.keys(run.guests);
  if (nodes.length > 0 && !nodes.includes(node)) {
    await recordIfPresent(services, job, { ...run, status: 'skipped' });
    return null;
  }
  return startTrackedRun(services, job, run, () =>
    services.tasks.start(nodeSnapshotJobRun, { node, id: job.id }, jobUser(startedBy)),
  );
}

export function startSnapshotJob(
  services: BackupServices,
  job: Section,
  startedBy?: string,
): Promise<string[]> {
  const here = services.settings.node;
  const time = Math.floor(Date.now() / 1000);
  const run = runAt(services, job, time);
  return startOnNodes(new Set([here, ...Object.keys(run.guests)]), (node) =>
    node === here
      ? startHere(services, job, run, startedBy)
      : clusterClient(services).send(node, nodeSnapshotJobRun, {
          node,
          id: job.id,
          time,
          ...starterParam(services, node, startedBy),
        }),
  );
}

export function snapshotJobType(services: BackupServices): JobType {
  const { store } = services;
  const { node } = services.settings;
  const missedTime = (job: Section, dueMs: number) =>
    missedRunTime(store, job, node, Math.floor(dueMs / 1000));
  return {
    type: snapshotJobSection,
    node,
    repeatsMissed: true,
    start: (job, timeMs = Date.now(), missedAt = undefined) =>
      startHere(
        services,
        job,
        runAt(services, job, missedAt === undefined ? Math.floor(timeMs / 1000) : missedTime(job, missedAt)),
      ),
    recover: () => completeRecords(services, jobs(store, snapshotJobSection)),
    async missed(job, dueMs) {
      const run = runAt(services, job, missedTime(job, dueMs));
      if (run.guests[node]) await recordIfPresent(services, job, { ...run, status: 'missed' });
    },
  };
}
