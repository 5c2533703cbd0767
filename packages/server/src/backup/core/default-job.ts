/**
 * The backup job that a new installation starts with. It uses only options that every release reads, so it is
 * recognized by its ID, and counts as unchanged while it has exactly the options that Ryokan has written.
 */
import { isDeepStrictEqual } from 'node:util';
import { msg } from '@ryokan/api/text.ts';
import { type Section, sectionValue, withValues } from '../../config-store/documents/section-document.ts';
import { nextRun } from '../../tasks/jobs/jobs.ts';
import { jobSectionType } from './job-selection.ts';

export const defaultJobId = 'default-backup';
export const firstStorage = 'local';
export const defaultRetention = 'keep-daily=7,keep-weekly=4';

export const addStorageRemedy = msg`[health.defaultJobOnSystemDiskRemedy] Add a backup storage on another disk or machine. In a cluster, it must be shared. The job moves there, unless you have changed it.`;

const schedules = ['01:10', '04:50', '22:20'] as const;
/** The first run must not lock the guests while the user is still setting up or importing them. */
const setupMs = 6 * 3600_000;

function commentOf({ storage, hasRetention }: DefaultJobTarget): string {
  const name = hasRetention ? 'Default job, with the retention of its storage.' : 'Default job.';
  return storage === firstStorage
    ? `${name} Its backups will not survive a failure of the system disk. Add a backup storage, and the job moves there unless you have changed it.`
    : name;
}

export interface DefaultJobTarget {
  readonly storage: string;
  /** A retention of the job would override the one that the user has chosen for the storage. */
  readonly hasRetention: boolean;
}

/** Also matches the name that the job of a joining node gets if the cluster has a different one. */
export const isDefaultJob = (id: string | undefined): boolean => `${id}-`.startsWith(`${defaultJobId}-`);

export function defaultJob(schedule: string, target: DefaultJobTarget): Section {
  const { storage, hasRetention } = target;
  const options = {
    comment: commentOf(target),
    schedule,
    all: '1',
    storage,
    mode: 'snapshot',
    'repeat-missed': '1',
    ...(hasRetention ? {} : { 'prune-backups': defaultRetention }),
  };
  return { type: jobSectionType, id: defaultJobId, lines: Object.entries(options) };
}

/** Returns the job for a node that is installed at `nowMs`. */
export function firstJob(nowMs: number): Section {
  const at = (schedule: string) => defaultJob(schedule, { storage: firstStorage, hasRetention: false });
  return schedules.map(at).find((job) => (nextRun(job, nowMs) ?? 0) - nowMs >= setupMs) ?? at(schedules[0]);
}

export function isUnchangedDefaultJob(job: Section): boolean {
  const [storage = '', schedule] = [sectionValue(job, 'storage'), sectionValue(job, 'schedule')];
  const known = schedules.find((candidate) => candidate === schedule);
  if (job.type !== jobSectionType || job.id !== defaultJobId || known === undefined) return false;
  return [false, true].some((hasRetention) =>
    hasSameOptions(job, defaultJob(known, { storage, hasRetention })),
  );
}

export const hasSameOptions = (a: Section, b: Section): boolean =>
  isDeepStrictEqual(new Map(a.lines), new Map(b.lines));

/** Removes Ryokan's comment from a job for which the user has chosen another storage, because it no longer applies. */
export function withoutOutdatedComment(job: Section, before: Section): Section {
  const storage = sectionValue(before, 'storage') ?? '';
  if (!isDefaultJob(job.id) || sectionValue(job, 'storage') === storage) return job;
  const comment = sectionValue(job, 'comment');
  const isOwn = [false, true].some((hasRetention) => comment === commentOf({ storage, hasRetention }));
  return isOwn ? withValues(job, { comment: undefined }) : job;
}
