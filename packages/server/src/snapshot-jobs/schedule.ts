/** Starts snapshot jobs and records their results. */

import { textOf } from '@ryokan/api/errors.ts';
import { nodeSnapshotJobRun } from '@ryokan/api/methods/guests/snapshot-jobs.ts';
import { withTexts } from '@ryokan/api/text.ts';
import type { BackupServices } from '../backup/core/services.ts';
import { starterParam, startOnNodes } from '../backup/take/job-runs/run-now.ts';
import { clusterClient } from '../cluster/rpc/cluster-client.ts';
import type { Section } from '../config-store/documents/section-document.ts';
import {
  completeRecords,
  countByNode,
  missedRunTime,
  type NodeRecord,
  recordRun,
  resultOfTask,
} from '../tasks/jobs/history.ts';
import type { JobType } from '../tasks/jobs/job-scheduler.ts';
import { jobs } from '../tasks/jobs/jobs.ts';
import { jobUser } from '../tasks/tasks.ts';
import { guestsOfJob, snapshotJobSection } from './jobs.ts';

/** One run, with the guests that the job selected at its start. */
type Run = Pick<NodeRecord, 'time' | 'guests'>;

export const runAt = ({ store }: BackupServices, job: Section, time: number): Run => ({
  time,
  guests: countByNode(guestsOfJob(store, job)),
});

async function record(services: BackupServices, job: Section, result: NodeRecord): Promise<void> {
  if (jobs(services.store, snapshotJobSection).some(({ id }) => id === job.id))
    await recordRun(services, job, result);
}

/** Records the start of this node's task, and its result in the background. */
export async function trackRun(
  services: BackupServices,
  job: Section,
  run: Run,
  upid: string,
): Promise<void> {
  await record(services, job, { ...run, upid, status: 'running' });
  services.tasks
    .wait(upid)
    .then((task) => record(services, job, { ...run, upid, ...resultOfTask(task) }))
    .catch((err: unknown) =>
      services.log.warn({ err, job: job.id }, 'the result of a snapshot job is unknown'),
    );
}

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
    await record(services, job, { ...run, status: 'skipped' });
    return null;
  }
  try {
    const upid = await services.tasks.start(nodeSnapshotJobRun, { node, id: job.id }, jobUser(startedBy));
    await trackRun(services, job, run, upid);
    return upid;
  } catch (error) {
    await record(services, job, { ...run, status: 'failed', ...withTexts({ problem: textOf(error) }) });
    throw error;
  }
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
      if (run.guests[node]) await record(services, job, { ...run, status: 'missed' });
    },
  };
}
