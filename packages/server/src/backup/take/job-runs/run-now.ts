/** Starts a backup job outside its schedule, as one run on all nodes that have selected guests. */

import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { backupJobJoinRun } from '@ryokan/api/methods/backup/backup-jobs.ts';
import { type AnyText, joinTexts, msg } from '@ryokan/api/text.ts';
import { hasFeature } from '../../../cluster/features.ts';
import { readMembers } from '../../../cluster/members-document.ts';
import { clusterClient } from '../../../cluster/rpc/cluster-client.ts';
import { type Section, sectionValue } from '../../../config-store/documents/section-document.ts';
import type { BackupServices } from '../../core/services.ts';
import { type JobRun, performJob, reportJobFailure } from '../jobs.ts';
import { guestsOfJob } from './participants.ts';

/** Resolves with the UPID as soon as the task has started, or with null if this node has nothing to do. */
export function startJobHere(
  services: BackupServices,
  job: Section,
  run: Omit<JobRun, 'onStart'>,
): Promise<string | null> {
  return new Promise((resolve, reject) => {
    performJob(services, job, { ...run, onStart: resolve })
      .then(
        () => resolve(null),
        (error: unknown) => {
          reject(error);
          return reportJobFailure(services, job, error);
        },
      )
      .catch((error: unknown) =>
        services.log.error({ err: error, job: job.id }, 'a failed job could not be reported'),
      );
  });
}

export async function startJobEverywhere(
  services: BackupServices,
  job: Section,
  startedBy?: string,
): Promise<string[]> {
  const here = services.settings.node;
  const time = Math.floor(Date.now() / 1000);
  const selected = guestsOfJob(services, job);
  // This node always records the run, so that the run is listed even if no other node responds.
  const nodes = new Set([here, sectionValue(job, 'node') ?? here, ...selected.map(({ node }) => node)]);
  return startOnNodes(nodes, (node) =>
    node === here
      ? startJobHere(services, job, { time, selected, startedBy })
      : clusterClient(services).send(node, backupJobJoinRun, {
          node,
          id: job.id,
          time,
          ...starterParam(services, node, startedBy),
        }),
  );
}

/** Without the flag `job-starter`, the other node lists its part of the run as root@pam's. */
export function starterParam({ store }: BackupServices, node: string, startedBy: string | undefined) {
  const member = readMembers(store)?.nodes[node];
  return startedBy && member && hasFeature(member, 'job-starter') ? { 'started-by': startedBy } : {};
}

/** Returns the UPIDs. A node that fails does not keep the others from starting, but the call then rejects. */
export async function startOnNodes(
  nodes: Iterable<string>,
  startOn: (node: string) => Promise<string | null>,
): Promise<string[]> {
  const problems: AnyText[] = [];
  const start = async (node: string) => {
    try {
      return await startOn(node);
    } catch (error) {
      problems.push(msg`[backup.problemOnNode] node '${node}': ${textOf(error)}`);
      return null;
    }
  };
  const upids = (await Promise.all([...nodes].map(start))).filter((upid) => upid !== null);
  if (problems.length === 0) return upids;
  const reasons = joinTexts(problems, '; ');
  throw new RyokanError(
    'failed',
    upids.length > 0
      ? msg`[backup.jobPartlyStarted] the job is running on the other nodes, but did not start on ${reasons}`
      : msg`[backup.jobNotStarted] the job did not start on ${reasons}`,
  );
}
