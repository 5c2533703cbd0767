/** Reads snapshot jobs: the guests that they select, and the snapshots that they own. */

import { ParameterError } from '@ryokan/api/errors.ts';
import { markBackups, type Retention } from '@ryokan/api/retention.ts';
import { readPropertyString } from '@ryokan/api/schema/property-string.ts';
import { PruneBackups } from '@ryokan/api/schema/storage-options.ts';
import { msg } from '@ryokan/api/text.ts';
import { readUserConfig } from '../access/access-documents.ts';
import { poolOf } from '../access/pools.ts';
import { type Candidate, selectionIn, selectionOf } from '../backup/core/job-selection.ts';
import { type Section, sectionValue } from '../config-store/documents/section-document.ts';
import { withPreloadedGuests } from '../config-store/preloaded.ts';
import type { ConfigStore } from '../config-store/store.ts';
import type { GuestConfigFile } from '../guests/core/config/config-file.ts';
import { salvageCached } from '../guests/core/config/parse-cache.ts';
import { hasStandbyMark } from '../guests/core/config/standby-mark.ts';
import { type GuestType, guestOwner, guestPath, usedVmids } from '../guests/core/guest-store.ts';
import { markOf } from '../guests/core/snapshots/marks.ts';
import { jobs } from '../tasks/jobs/jobs.ts';
import { TimeSlices } from '../util/time-slices.ts';

/** Section type of a snapshot job in `jobs.cfg`. */
export const snapshotJobSection = 'snapshot';

export interface SnapshotGuest extends Candidate {
  readonly type: GuestType;
  /** Parsed leniently, so that a guest with a damaged config is reported instead of left out. */
  readonly file: GuestConfigFile;
  /** Whether `file` lacks lines that could not be parsed. */
  readonly isDamaged?: boolean;
}

/** Returns the guests without templates, standbys and those that are still being created, such as that of a boot test. */
export function snapshotGuests(
  store: ConfigStore,
  vmids: Iterable<number> = usedVmids(store),
): SnapshotGuest[] {
  return [...vmids].sort((a, b) => a - b).flatMap(guestReader(store));
}

/** Like `snapshotGuests`, for a request about all guests that `isVisible` accepts. */
export async function listSnapshotGuests(
  store: ConfigStore,
  isVisible: (vmid: number) => boolean,
  signal: AbortSignal,
): Promise<SnapshotGuest[]> {
  const vmids = [...usedVmids(store)].filter(isVisible).sort((a, b) => a - b);
  return (await new TimeSlices(signal).map(vmids, guestReader(store))).flat();
}

/** Returns a function for the guests of one request. Its result is empty for a guest that `snapshotGuests` omits. */
export function guestReader(store: ConfigStore): (vmid: number) => SnapshotGuest[] {
  const users = readUserConfig(store);
  const guests = withPreloadedGuests(store);
  return (vmid) => {
    const owner = guestOwner(guests, vmid);
    const doc = owner && guests.get(guestPath(owner.type, owner.node, vmid));
    if (!doc) return [];
    const { file, problems } = salvageCached(doc.text);
    const { template, lock, tags } = file.properties;
    if (template === '1' || lock === 'create' || lock === 'clone' || hasStandbyMark(guests, vmid)) return [];
    return [{ ...owner, vmid, file, isDamaged: problems.length > 0, tags, pool: poolOf(users, vmid) }];
  };
}

/** A job that is restricted to a node still follows the guests that have left the node with its snapshots. */
export function selectedBy(job: Section): (guest: SnapshotGuest) => boolean {
  const { node, ...selection } = selectionIn(job);
  const matches = selectionOf(selection);
  return (guest) =>
    matches(guest) && ((node ?? guest.node) === guest.node || ownSnapshots(job, guest.file).length > 0);
}

export const guestsOfJob = (store: ConfigStore, job: Section): SnapshotGuest[] =>
  snapshotGuests(store).filter(selectedBy(job));

/** Returns the present settings of a job, or undefined if it has been removed or replaced. */
export const currentJob = (store: ConfigStore, job: Section): Section | undefined =>
  jobs(store, snapshotJobSection).find(
    (other) => other.id === job.id && sectionValue(other, 'uid') === sectionValue(job, 'uid'),
  );

export function ownSnapshots(job: Section, file: GuestConfigFile): string[] {
  return Object.keys(file.snapshots).filter((name) => {
    const mark = markOf(file, name);
    return mark.job === job.id && mark.uid === sectionValue(job, 'uid');
  });
}

/** Throws 'parameter' unless the job has a valid retention. There is no default, because snapshots fill the pool. */
export function retentionOf(job: Section): Retention {
  const retention = readPropertyString(PruneBackups, sectionValue(job, 'retention') ?? '').value ?? {};
  const { 'keep-all': keepsAll = false, ...counts } = retention;
  if (keepsAll !== Object.values(counts).some(Boolean)) return retention;
  throw new ParameterError({
    retention: msg`[snapshot.needsRetention] specify either counts such as keep-last=6, or keep-all=1`,
  });
}

/** Returns the snapshots that a run removes if it starts now and takes its new one. */
export function surplusAfterRun(job: Section, guest: SnapshotGuest): string[] {
  if (guest.file.properties.lock === 'suspended') return [];
  const nowMs = Date.now();
  // A run waits for the next second if the newest snapshot is from this one.
  return surplusSnapshots(job, guest, nowMs, Math.floor(nowMs / 1000) + 1);
}

/**
 * Returns the snapshots that the job has to remove: its incomplete ones, then the outdated ones, oldest first.
 * The retention also counts an assumed snapshot of `upcomingTime`, in seconds since the epoch.
 */
export function surplusSnapshots(
  job: Section,
  { type, vmid, file }: SnapshotGuest,
  nowMs = Date.now(),
  upcomingTime?: number,
): string[] {
  const own = ownSnapshots(job, file);
  const incomplete = own.filter((name) => file.snapshots[name]?.snapstate !== undefined);
  const counted = own
    .filter((name) => !incomplete.includes(name))
    .map((name) => ({ volid: name, type, vmid, ctime: Number(file.snapshots[name]?.snaptime) }))
    // After the clock was set back, snapshots from the future would displace every new one.
    .filter(({ ctime }) => ctime * 1000 <= nowMs)
    .sort((a, b) => a.ctime - b.ctime);
  const upcoming = upcomingTime === undefined ? [] : [{ volid: '', type, vmid, ctime: upcomingTime }];
  const marks = markBackups([...counted, ...upcoming], retentionOf(job));
  return [
    ...incomplete,
    ...counted.filter((_, index) => marks[index] === 'remove').map(({ volid }) => volid),
  ];
}
