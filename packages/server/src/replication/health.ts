/** Health check for the age of each replica. */

import { msg, textIn } from '@ryokan/api/text.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import { guestName } from '../guests/guest-name.ts';
import { type Finding, finding, type HealthCheck } from '../host/health-check.ts';
import { isUpcoming } from '../tasks/jobs/jobs.ts';
import { readableTime } from '../util/readable-time.ts';
import { disabledJobProblem, overdueReason } from './job-state.ts';
import { hasDamagedState, nextSync, type ReplicationJob, replicationJobs, replicationState } from './jobs.ts';
import { uncopiedDisksReason } from './source/volumes.ts';

type Services = Pick<GuestServices, 'store' | 'storage'>;

/** With the delays between retries, this many failures in a row take about half an hour. */
const dangerousFailures = 4;
/** A first run may have to wait for those of other guests, which copy whole disks. */
const maxFirstWaitSeconds = 3600;

export const replicasCheck = (services: Services, isOnline: (node: string) => boolean): HealthCheck => ({
  id: 'replicas',
  scope: 'cluster',
  intervalMs: 60_000,
  run: () =>
    replicationJobs(services.store).flatMap((job) =>
      job.removal || hasDamagedState(services.store, job.id) ? [] : findingsOf(services, job, isOnline),
    ),
});

function findingsOf(services: Services, job: ReplicationJob, isOnline: (node: string) => boolean): Finding[] {
  const { store } = services;
  const { id, vmid, target } = job;
  const state = replicationState(store, id);
  const subject = `guest/${vmid}` as const;
  const last =
    state.lastSync === 0
      ? msg`[health.noReplica] There is no replica yet.`
      : msg`[health.lastReplica] Last replica: ${readableTime(state.lastSync)}.`;
  const text = msg`[health.replicaOutdated] The replica of ${guestName(store, vmid)} on node '${target}' is not up to date.`;
  if (job.isDisabled) {
    const problem = disabledJobProblem(store, job);
    const remedy = problem ?? msg`[health.replicaDisabledRemedy] Enable the job: pvesr enable ${id}`;
    return [
      finding(`replica-${id}`, problem ? 'warning' : 'info', text, { subject, evidence: last, remedy }),
    ];
  }
  const reason = state.failures > 0 ? (textIn(state, 'error') ?? '') : overdueReason(store, job, isOnline);
  if (reason === undefined && state.lastSync === 0) {
    const { waitingSince } = state;
    const isLate = waitingSince !== undefined && Date.now() / 1000 - waitingSince > maxFirstWaitSeconds;
    const remedy = isLate
      ? msg`[health.replicaNotStartedRemedy] The first run has been waiting since ${readableTime(waitingSince)}. Check whether the node of the guest is online, and whether a lock or another job blocks the run.`
      : msg`[health.replicaFirstRunRemedy] Wait until the first run of the job has finished.`;
    return [finding(`replica-${id}`, isLate ? 'warning' : 'info', text, { subject, evidence: last, remedy })];
  }
  if (reason === undefined) {
    const remedy = !isUpcoming(nextSync(job, state))
      ? msg`[health.replicaNoRunRemedy] The schedule of the job has no next run. Change it with 'pvesr update ${id} --schedule'.`
      : uncopiedDisksReason(services, job);
    if (remedy === undefined) return [];
    return [finding(`replica-${id}`, 'warning', text, { subject, evidence: last, remedy })];
  }
  return [
    finding(`replica-${id}`, state.failures >= dangerousFailures ? 'danger' : 'warning', text, {
      subject,
      evidence: msg`[health.withError] ${last} Error: ${reason}`,
      remedy: msg`[health.replicaRemedy] Remove the cause, then run the job: pvesr schedule-now ${id}`,
    }),
  ];
}
