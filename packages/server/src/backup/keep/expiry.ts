/**
 * Decides which backups of one VMID a prune may remove, given the jobs that have made them.
 *
 * The backups of each job form a series, and so do the manual ones. Rules count within a series, and a run prunes only
 * its own. A backup without a series has no recorded origin, or its job no longer exists. Any prune may remove such a
 * backup, but only if every rule that might be meant for it agrees.
 */

import { isDeepStrictEqual } from 'node:util';
import { keepsAll, markBackups, type Retention, type RetentionCandidate } from '@ryokan/api/retention.ts';
import { isDeduplicated } from '@ryokan/api/schema/volume-id.ts';
import { isDefaultJob } from '../core/default-job.ts';
import { type JobRule, type JobRules, keepAll } from '../core/job-rules.ts';
import type { BackupOrigin } from '../core/origin.ts';

/** The event that has started a prune. */
export type PruneCause =
  /** A backup by `job`, or a manual one. */
  | { readonly kind: 'backup'; readonly job?: string | undefined }
  /** The copies with these volume IDs have arrived. `mark` identifies this cluster's copies; see copy-mark.ts. */
  | { readonly kind: 'copy'; readonly volids: readonly string[]; readonly mark?: string | undefined }
  /** A request to prune. If it names a `job`, its retention replaces that of the job. */
  | { readonly kind: 'request'; readonly job?: string | undefined; readonly hasOwnRetention?: boolean };

export interface SeriesCandidate extends RetentionCandidate {
  readonly origin?: BackupOrigin | undefined;
  /** The job IDs of another cluster mean nothing here. */
  readonly isOfOtherCluster?: boolean | undefined;
}

/** A retention, and the backups that it counts. */
type Claim = readonly [Retention, readonly SeriesCandidate[]];

/** No job has an empty ID. */
const manual = '';

export const noJobs: JobRules = { jobs: [], ofStorage: undefined, isHere: () => true };

/** Returns the volume IDs of the expired backups. */
export function expiredBackups(
  backups: readonly SeriesCandidate[],
  retention: Retention,
  cause: PruneCause,
  rules: JobRules,
): string[] {
  const ownJob = cause.kind === 'copy' ? undefined : cause.job;
  const jobOf = (id: string | undefined) => rules.jobs.find((job) => job.id === id);
  const seriesOf = ({ origin, isOfOtherCluster }: SeriesCandidate) => {
    if (!origin || isOfOtherCluster) return undefined;
    if (origin.job === undefined) return manual;
    return origin.job === ownJob || jobOf(origin.job) ? origin.job : undefined;
  };
  const membersOf = (...series: (string | undefined)[]) =>
    backups.filter((backup) => series.includes(seriesOf(backup)));
  const isCopy = ({ volid, origin, isOfOtherCluster }: SeriesCandidate) =>
    !isOfOtherCluster &&
    origin?.storage !== undefined &&
    isDeduplicated(volid) &&
    !rules.isHere(origin.storage) &&
    !jobOf(origin.job)?.writesHere;
  // A job without any retention keeps everything, until the user names one in a request to prune.
  const isOverruled = cause.kind === 'request' && cause.hasOwnRetention === true;
  const claim = (rule: Retention | undefined, counted: readonly SeriesCandidate[]): Claim[] =>
    rule === undefined && isOverruled ? [] : [[rule ?? keepAll, counted]];
  const covered = coveredSeries(backups, cause, seriesOf);

  const ofSeries = covered.flatMap((series) => {
    const members = membersOf(series);
    const job = series === ownJob ? undefined : jobOf(series);
    const earlier =
      isOverruled || series === manual ? [] : claimsBeforeRestore(members, jobOf(series), rules);
    const expired = (part: readonly SeriesCandidate[], rule: Retention | undefined) =>
      unclaimed(part, [[retention, members], ...(job ? claim(rule, members) : []), ...earlier]);
    const originals = members.filter((backup) => !isCopy(backup));
    return [...expired(originals, job?.retention), ...expired(members.filter(isCopy), rules.ofStorage)];
  });

  const claims: Claim[] = [[retention, membersOf(undefined, ...covered)]];
  for (const job of rules.jobs.filter(({ id, selectsGuest }) => selectsGuest && id !== ownJob)) {
    // The default job is younger than the record of origins, so none of these backups can be its own.
    if (isDefaultJob(job.id)) continue;
    // A job that makes no new backups would hold the old ones forever, so those of the other jobs count for it.
    const counted = job.isActive ? membersOf(undefined, job.id) : backups;
    if (job.writesHere) claims.push(...claim(job.retention, counted));
    if (job.copiesHere) claims.push(...claim(rules.ofStorage, counted));
  }
  // Manual backups of earlier releases were made under the retention of the storage.
  if (cause.kind === 'backup' && ownJob !== undefined && rules.ofStorage && !keepsAll(rules.ofStorage))
    claims.push([rules.ofStorage, backups]);
  const unassigned = unclaimed(membersOf(undefined), claims);
  const ofFormerJobs = [...new Set(unassigned.map(({ origin }) => origin?.job))].flatMap((id) => {
    const part = unassigned.filter(({ origin }) => origin?.job === id);
    if (id === undefined || isOverruled) return part;
    // The backups of other jobs do not count, or two nightly runs would displace two months of weekly ones.
    const made = backups.filter(({ origin }) => origin?.job === id);
    const lastRule = made.reduce((a, b) => (b.ctime > a.ctime ? b : a)).origin?.retention ?? keepAll;
    const originals = part.filter((backup) => !isCopy(backup));
    return [...part.filter(isCopy), ...unclaimed(originals, [[lastRule, made]])];
  });

  // Counted over all series, the retention keeps everything while the guest's newest backup is damaged.
  return unclaimed([...ofSeries, ...ofFormerJobs], [[retention, backups]]).map(({ volid }) => volid);
}

/**
 * A restored config may have reverted the retention of a job. While the job has another retention than at its last run
 * before the restore, the backups from before the restore keep that one.
 */
function claimsBeforeRestore(
  series: readonly SeriesCandidate[],
  job: JobRule | undefined,
  { restoredAt = 0 }: JobRules,
): Claim[] {
  const earlier = series.filter(({ ctime }) => ctime <= restoredAt);
  const newest = earlier.toSorted((a, b) => b.ctime - a.ctime)[0];
  if (!job || !newest) return [];
  const lastRule = newest.origin?.retention ?? keepAll;
  return isDeepStrictEqual(lastRule, job.retention) ? [] : [[lastRule, earlier]];
}

function coveredSeries(
  backups: readonly SeriesCandidate[],
  cause: PruneCause,
  seriesOf: (backup: SeriesCandidate) => string | undefined,
): string[] {
  if (cause.kind === 'backup') return [cause.job ?? manual];
  if (cause.kind === 'request' && cause.job !== undefined) return [cause.job];
  const causes = backups.filter(({ volid }) => cause.kind === 'request' || cause.volids.includes(volid));
  return [...new Set(causes.flatMap((backup) => seriesOf(backup) ?? []))];
}

/** Returns those of `backups` that no claim keeps. */
function unclaimed(backups: readonly SeriesCandidate[], claims: readonly Claim[]): SeriesCandidate[] {
  if (backups.length === 0) return [];
  const kept = new Set(
    claims.flatMap(([retention, counted]) => {
      const marks = markBackups(counted, retention);
      return counted.filter((_, index) => marks[index] !== 'remove');
    }),
  );
  return backups.filter((backup) => !kept.has(backup));
}
