/** Attributes the backups of one VMID to their guests and clusters, and marks those that a prune may remove. */
import type { Mark, Retention, RetentionCandidate } from '@ryokan/api/retention.ts';
import type { AnyText } from '@ryokan/api/text.ts';
import type { GuestType } from '../../guests/core/guest-store.ts';
import type { GuestIdentity } from '../../guests/core/identity.ts';
import type { Volume } from '../../storage/core/manager.ts';
import type { Adoption } from '../core/guest-state.ts';
import type { JobRules } from '../core/job-rules.ts';
import type { BackupOrigin } from '../core/origin.ts';
import { instanceOf, type Ownership } from '../core/ownership.ts';
import { ownerKey } from './backup-identity.ts';
import { expiredBackups, noJobs, type PruneCause } from './expiry.ts';
import type { DamageCheck, Inspection } from './inspection.ts';

/** A backup that counts although it is not on the storage, such as one that a preview assumes. */
export interface UpcomingBackup {
  readonly type: GuestType;
  readonly vmid: number;
  readonly identity: GuestIdentity;
  readonly origin: BackupOrigin | undefined;
  /** Seconds since the epoch. By default, the backup is made now. */
  readonly ctime?: number;
  readonly protected?: boolean;
}

export interface PruneFilter {
  readonly type?: GuestType | undefined;
  readonly vmid?: number | undefined;
  /** Limits a preview to the VMIDs that its caller may see, before any config is read. */
  readonly isVisible?: (vmid: number | undefined) => boolean;
  /** Volume ID of a backup. Only the backups of the same guest are pruned, not those of others with its VMID. */
  readonly sameGuestAs?: string | undefined;
  /** Like `sameGuestAs`, but files that are not archives are pruned too, because they belong to no other guest. */
  readonly guest?: GuestIdentity | undefined;
  /** Volume IDs of backups that must be kept. They match on any storage, because two storages may share a datastore. */
  readonly inUse?: readonly string[];
  /** Returns true if it is unknown whether the backup is in use, so that it must be kept. */
  readonly mayBeInUse?: (backup: RetentionCandidate) => boolean;
  /** Only the backups for which this returns true are counted and pruned. */
  readonly selects?: (origin: BackupOrigin | undefined) => boolean;
  /** By default, a request to prune. */
  readonly cause?: PruneCause;
  /** For a preview of `cause`: returns the backups that the VMID is about to get, oldest first. */
  readonly upcoming?: ((vmid: number) => readonly UpcomingBackup[]) | undefined;
  readonly jobRulesOf?: (storage: string, vmid: number) => JobRules;
  readonly adoptionOf?: (vmid: number) => Adoption | undefined;
  readonly ownershipOf?: (vmid: number, identities: readonly GuestIdentity[]) => Promise<Ownership>;
  /** Replaces `StoredBackup.hasLostChunk` on a datastore that has no quarantine. */
  readonly knownDamage?:
    | ((storage: string, listed: readonly Volume[], signal: AbortSignal) => Promise<DamageCheck | undefined>)
    | undefined;
}

export interface MarkedBackup extends RetentionCandidate {
  readonly mark: Mark;
  /** See `VolumeInfo.version`. */
  readonly version?: string | undefined;
  /** Why the backup cannot be read. */
  readonly unreadable?: AnyText | undefined;
  /** What is missing from a backup that retention has found incomplete. */
  readonly lack?: AnyText;
  readonly spreadsDamage?: boolean | undefined;
  /** Why the backup's guest could not be determined. Such a backup is kept. */
  readonly problem?: AnyText;
  /** True if the backup is kept because it belongs to another guest than the one that is pruned. */
  readonly isOfOtherGuest?: true;
  /** True if the backup is kept because this cluster is not known to have made it. */
  readonly isOfOtherSite?: true;
  /** True if the backup is kept because this cluster has no record of its guest. */
  readonly isOfUnknownGuest?: true;
  /** The job that has made the backup, if the retention of this prune alone would have removed it. */
  readonly keptForJob?: string;
  /** True if the backup has expired, and is kept only because of `PruneFilter.mayBeInUse`. */
  readonly mayBeInUse?: true;
}

export interface GuestMarks {
  readonly marked: MarkedBackup[];
  /** The backups that justify the removals: the newest intact one that each job keeps of a guest that loses any. */
  readonly successors: MarkedBackup[];
}

interface GuestRecords {
  readonly ownership: Ownership | undefined;
  readonly rules: JobRules | undefined;
  readonly adoption: Adoption | undefined;
}

/** Applies the retention separately to each guest that has used the VMID of these backups, and to each of its sites. */
export function markPerGuest(
  backups: readonly MarkedBackup[],
  retention: Retention,
  { sameGuestAs, guest, selects, cause = { kind: 'request' } }: PruneFilter,
  { identities, origins, copyMarks, problems, incomplete }: Inspection,
  { ownership, rules = noJobs, adoption }: GuestRecords,
): GuestMarks {
  // The backup of `sameGuestAs` says nothing about the guests of another VMID.
  const model = backups.find(({ volid }) => volid === sameGuestAs);
  const target = sameGuestAs === undefined ? guest : model && identities.get(model.volid);
  const known = [target, ...backups.map(({ volid }) => identities.get(volid))].flatMap(
    (identity) => identity ?? [],
  );
  const isCovered = (identity: GuestIdentity | undefined) => {
    if (!identity || !target) return sameGuestAs === undefined;
    return ownerKey(identity, known) === ownerKey(target, known);
  };
  const isAdopted = ({ volid }: RetentionCandidate) => adoption?.volumes.includes(volid) === true;
  const ownerOf = (backup: MarkedBackup) =>
    isAdopted(backup) ? adoption?.guest : identities.get(backup.volid);
  const isOfOtherSite = (backup: MarkedBackup) => {
    const identity = ownerOf(backup);
    return identity && ownership?.isOfOtherSite(identity, backup.ctime);
  };
  const isOfOtherCluster = (backup: MarkedBackup) => {
    const identity = ownerOf(backup);
    return identity !== undefined && ownership?.isOwn(identity, backup.ctime) === false;
  };
  // The copies that this cluster has made are the exception, because nothing else would ever prune them.
  const isOwnCopy = ({ volid }: MarkedBackup) =>
    cause.kind === 'copy' &&
    (cause.volids.includes(volid) || (cause.mark !== undefined && copyMarks.get(volid) === cause.mark));
  const isExempt = (backup: MarkedBackup) =>
    isOfOtherSite(backup) || (isOfOtherCluster(backup) && !isOwnCopy(backup));
  const groupOf = (identity: GuestIdentity, backup: MarkedBackup) =>
    `${ownerKey(identity, known)} ${isOfOtherCluster(backup) ? instanceOf(identity) : 'own'}`;
  const covered = backups.flatMap((backup) => {
    const identity = ownerOf(backup);
    if (!identities.has(backup.volid) || !isCovered(identity) || isExempt(backup)) return [];
    const damaged = backup.damaged || incomplete.has(backup.volid);
    const origin = isAdopted(backup) ? undefined : origins.get(backup.volid);
    if (selects && !selects(origin)) return [];
    const owner = identity && groupOf(identity, backup);
    return [{ ...backup, damaged, origin, owner, isOfOtherCluster: isOfOtherCluster(backup) }];
  });
  // An adopted backup holds the data of another guest, so it must not displace one of the guest's own.
  const own = covered.filter((backup) => !isAdopted(backup));
  const expired = new Set([
    ...expiredBackups(own, retention, cause, rules),
    ...(adoption ? expiredBackups(covered, retention, cause, rules) : []).filter((volid) =>
      adoption?.volumes.includes(volid),
    ),
  ]);
  const losers = new Set(covered.filter(({ volid }) => expired.has(volid)).map(({ owner }) => owner));
  const counted = covered.filter(
    ({ volid, owner, damaged, mark }) =>
      owner !== undefined && losers.has(owner) && !damaged && mark !== 'protected' && !expired.has(volid),
  );
  const series = Map.groupBy(counted, ({ owner, origin }) => `${owner} ${origin && (origin.job ?? '')}`);
  const successors = [...series.values()].map((kept) => kept.reduce((a, b) => (b.ctime > a.ctime ? b : a)));
  const marked = backups.map((backup): MarkedBackup => {
    if (backup.mark === 'protected') return backup;
    const problem = problems.get(backup.volid);
    const owner = ownerOf(backup);
    const isSpared = backup.mark === 'remove' && !expired.has(backup.volid);
    const job = covered.find(({ volid }) => volid === backup.volid)?.origin?.job;
    return {
      ...backup,
      mark: expired.has(backup.volid) ? 'remove' : 'keep',
      ...(problem === undefined ? {} : { problem }),
      ...(owner && target && !isCovered(owner) ? { isOfOtherGuest: true } : {}),
      ...(isOfOtherSite(backup) ? { isOfOtherSite: true } : {}),
      ...(isCovered(owner) && isExempt(backup) && !isOfOtherSite(backup) ? { isOfUnknownGuest: true } : {}),
      ...(isSpared && job !== undefined ? { keptForJob: job } : {}),
    };
  });
  return { marked, successors };
}
