/** Reports standbys that are not ready, old recovery points, silent sources and points in which most data has changed. */

import { textOf } from '@ryokan/api/errors.ts';
import { msg, textIn } from '@ryokan/api/text.ts';
import type { ConfigStore } from '../config-store/store.ts';
import { vmidWithName } from '../guests/guest-name.ts';
import { type Finding, finding, type HealthCheck } from '../host/health-check.ts';
import { snapshotTime } from '../storage/datastore/snapshots.ts';
import { isEnabled } from '../tasks/jobs/jobs.ts';
import { type StandbyJobConfig, standbyJobsOf } from './job.ts';
import { type FollowedGuest, guestsOfJob, nowSeconds, suspicionSeconds } from './records.ts';
import { rehearsalFindings, rehearsalsOf } from './rehearsal-reports.ts';
import { lastUpdate } from './runs.ts';

export const standbyCheck = (store: ConfigStore, now = nowSeconds): HealthCheck => ({
  id: 'standby',
  scope: 'cluster',
  run: () =>
    standbyJobsOf(store)
      .filter(({ section }) => isEnabled(section))
      .flatMap((job) => jobFindings(store, job, now())),
});

function jobFindings(store: ConfigStore, job: StandbyJobConfig, now: number): Finding[] {
  const findings: Finding[] = [];
  const onDamage = (error: unknown, key: string) => {
    const text = msg`[standby.healthDamaged] A record of the standby job '${job.id}' cannot be read.`;
    findings.push(finding(`standby-record-${job.id}-${key}`, 'unknown', text, { evidence: textOf(error) }));
  };
  const guests = guestsOfJob(store, job, onDamage).filter(
    ({ state, sourceVmid }) => state !== 'active' && job.selects(sourceVmid),
  );
  const run = lastUpdate(store, job);
  const hasFailedOver = guests.length === 0 && guestsOfJob(store, job, () => {}).length > 0;
  const isUnexplained = run?.status === 'failed' && guests.every(({ problem }) => problem === undefined);
  if (run && (run.isSilent || isUnexplained) && !hasFailedOver) {
    const text = msg`[standby.healthSilent] The standby job '${job.id}' does not get all backups of its source.`;
    const remedy = msg`[standby.healthSilentRemedy] Check the main site, its backup jobs and the connection to it. If the site is lost, fail over.`;
    const details = { evidence: textIn(run, 'problem'), remedy, subject: `storage/${job.source}` as const };
    findings.push(finding(`standby-source-${job.id}`, 'warning', text, details));
  }
  const rehearsable = guests.filter(({ state }) => state !== 'original');
  return [
    ...findings,
    ...guests.flatMap((guest) => guestFindings(store, job, guest, now)),
    ...rehearsalFindings(job, rehearsable, rehearsalsOf(store, job.id), now, (vmid) =>
      vmidWithName(store, vmid),
    ),
  ];
}

function guestFindings(
  store: ConfigStore,
  job: StandbyJobConfig,
  guest: FollowedGuest,
  now: number,
): Finding[] {
  const { vmid, points, state } = guest;
  const findings: Finding[] = [];
  const about = state === 'pending' ? {} : { subject: `guest/${vmid}` as const };
  const idOf = (kind: string) => `standby-${kind}-${job.id}-${vmid}`;
  if (guest.problem !== undefined) {
    const text = msg`[standby.healthFailed] The last update of the standby ${vmidWithName(store, vmid)} has failed.`;
    const remedy = msg`[standby.healthFailedRemedy] Remove the cause, and run 'ryokan standby update ${job.id}'.`;
    findings.push(
      finding(idOf('failed'), 'warning', text, { ...about, evidence: textIn(guest, 'problem'), remedy }),
    );
  }
  // The data is no newer than its receipt, whatever the source claims. An original has data until it was locked.
  const pointTime = points[0] && Math.min(points[0].time, points[0].received);
  const time = Math.max(pointTime ?? 0, (state === 'original' && guest.mark?.since) || 0);
  if (time > 0 && now - time > job.maxAgeSeconds) {
    const text = msg`[standby.healthOld] The newest recovery point of the standby ${vmidWithName(store, vmid)} is too old.`;
    const remedy = msg`[standby.healthOldRemedy] Check the backup job at the main site, or raise 'max-age' of the standby job '${job.id}'. Exclude a guest that no longer exists.`;
    findings.push(finding(idOf('old'), 'warning', text, { ...about, evidence: snapshotTime(time), remedy }));
  }
  const suspicious = points.findLast(
    ({ isSuspicious, received }) => isSuspicious && received > now - suspicionSeconds,
  );
  if (suspicious) {
    const text = msg`[standby.healthChanged] Most data of the standby ${vmidWithName(store, vmid)} has changed between two backups.`;
    const percent = Math.round(100 * (suspicious.changed ?? 0));
    const evidence = msg`[standby.healthChangedEvidence] ${percent} % changed in '${suspicious.volid}'`;
    const remedy = msg`[standby.healthChangedRemedy] Check the guest at the main site for ransomware. The recovery point before that backup is kept for 14 days.`;
    findings.push(finding(idOf('changed'), 'warning', text, { ...about, evidence, remedy }));
  }
  return findings;
}
