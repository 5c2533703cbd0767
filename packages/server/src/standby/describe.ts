/** Describes standby jobs for the API. Reads only the config store, so it works while the source is gone. */

import type { RecoveryPoint, StandbyGuest, StandbyJob } from '@ryokan/api/methods/backup/standby.ts';
import { standbyDefaults } from '@ryokan/api/methods/backup/standby.ts';
import { sectionValue } from '../config-store/documents/section-document.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import { isEnabled, nextRun } from '../tasks/jobs/jobs.ts';
import { type StandbyJobConfig, siteOfJob } from './job.ts';
import { digestOfJob } from './job-changes.ts';
import { type FollowedGuest, guestsOfJob, type StoredPoint } from './records.ts';
import { lastUpdate, type UpdateRecord } from './runs.ts';

const textOptions = [
  'vmid',
  'exclude',
  'storage',
  'storage-map',
  'bridge',
  'network-map',
  'vmid-map',
  'rehearsal-schedule',
  'rehearsal-marker',
  'comment',
];

/** Returns the properties that are not undefined. */
const defined = <T extends object>(object: T) =>
  Object.fromEntries(Object.entries(object).filter(([, value]) => value !== undefined)) as {
    [Key in keyof T]?: Exclude<T[Key], undefined>;
  };

export const describePoint = ({
  volid,
  time,
  received,
  transferred,
  changed,
}: StoredPoint): RecoveryPoint => ({
  ...{ volid, time, received, transferred },
  ...defined({ changed }),
});

function describeGuest(guest: FollowedGuest): StandbyGuest {
  const { vmid, type, state, name, problem, texts } = guest;
  return {
    ...{ vmid, 'source-vmid': guest.sourceVmid, type, state },
    ...defined({ name, uid: guest.identity.uid, point: guest.mark?.point, time: guest.points[0]?.time }),
    ...defined(state === 'active' ? { 'active-since': guest.activeSince } : { problem, texts }),
    points: guest.points.map(describePoint),
    omitted: [...(guest.omitted ?? [])],
  };
}

export function describeJob(
  services: Pick<GuestServices, 'store' | 'storage'>,
  job: StandbyJobConfig,
): StandbyJob {
  const { id, node, source, points, section } = job;
  const run: Partial<UpdateRecord> = lastUpdate(services.store, job) ?? {};
  const next = isEnabled(section) ? nextRun(section, Date.now()) : undefined;
  return {
    ...Object.fromEntries(section.lines.filter(([key]) => textOptions.includes(key))),
    ...{ id, node, source, points, digest: digestOfJob(section) },
    enabled: isEnabled(section) ? 1 : 0,
    schedule: sectionValue(section, 'schedule') ?? '',
    retention: sectionValue(section, 'retention') ?? standbyDefaults.retention,
    'max-age': job.maxAgeSeconds / 60,
    'allow-privileged': job.allowsPrivileged ? 1 : 0,
    ...defined({
      site: siteOfJob(services, job),
      bwlimit: job.rate && job.rate / 1024,
      'rehearsal-timeout': Number(sectionValue(section, 'rehearsal-timeout')) || undefined,
      'next-run': next && Math.floor(next / 1000),
      'last-run': run.time,
      'last-contact': run.contact,
    }),
    ...defined({ upid: run.upid, status: run.status, problem: run.problem, texts: run.texts }),
    guests: guestsOfJob(services.store, job, () => {}).map(describeGuest),
  };
}
