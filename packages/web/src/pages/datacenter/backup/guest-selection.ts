/** How a backup job selects its guests: all, listed VMIDs, all except listed VMIDs, by pool, or by tag. */
import type { ResultOf } from '@ryokan/api/method.ts';
import type { backupJobs } from '@ryokan/api/methods/backup/backup-jobs.ts';
import type { Guest } from '../../../api/rows.ts';

/** The list also returns the options that its schema does not declare, such as `all`. */
export type BackupJob = ResultOf<typeof backupJobs>[number] & { readonly all?: 0 | 1 };

export type GuestSelectionMode = 'all' | 'some' | 'others' | 'pool' | 'tags';

export interface GuestSelection {
  readonly mode: GuestSelectionMode;
  /** Comma-separated VMIDs. */
  readonly ids: string;
  readonly pool: string;
  /** Tag list as typed by the user. */
  readonly tags: string;
  /** The VMIDs that a job leaves out of its list, pool or tags. Undefined if it was opened without any. */
  readonly excluded?: string | undefined;
}

/** The options with which backup jobs and snapshot jobs select their guests. */
export type SelectingJob = Pick<BackupJob, 'pool' | 'vmid' | 'tags' | 'exclude' | 'all'>;

export function selectionOf(job: SelectingJob | undefined): GuestSelection {
  const { pool = '', vmid = '', tags = '', exclude = '' } = job ?? {};
  // A job without any selection backs up no guest, like an empty list. A new job starts with all guests.
  const fallback = !job || job.all ? 'all' : 'some';
  const mode = pool ? 'pool' : vmid ? 'some' : tags ? 'tags' : exclude ? 'others' : fallback;
  const excluded = mode === 'others' || exclude === '' ? undefined : exclude;
  return { mode, ids: (vmid || exclude).split(',').join(', '), pool, tags, excluded };
}

const wordsIn = (text: string): string[] => text.split(/[\s,;]+/).filter((word) => word !== '');

export const idsIn = ({ ids }: GuestSelection): string[] => wordsIn(ids);

export const excludedIn = ({ excluded = '' }: GuestSelection): string[] => wordsIn(excluded);

export const tagsIn = ({ tags }: GuestSelection): string[] => wordsIn(tags);

export function isSelectionComplete(selection: GuestSelection): boolean {
  const { mode, pool } = selection;
  if (mode === 'tags') return tagsIn(selection).length > 0;
  const ids = idsIn(selection);
  return (
    mode === 'all' || (mode === 'pool' ? pool !== '' : ids.length > 0 && ids.every((id) => /^\d+$/.test(id)))
  );
}

type Selectable = Pick<Guest, 'vmid' | 'node' | 'pool' | 'tags'>;

/** Returns the guests that the selection matches at present. */
export function matchingGuests<G extends Selectable>(selection: GuestSelection, guests: readonly G[]): G[] {
  const ids = new Set(idsIn(selection).map(Number));
  const tags = tagsIn(selection).map((tag) => tag.toLowerCase());
  const matchers: Record<GuestSelectionMode, (guest: G) => boolean> = {
    all: () => true,
    some: ({ vmid }) => ids.has(vmid),
    others: ({ vmid }) => !ids.has(vmid),
    pool: ({ pool }) => pool === selection.pool,
    tags: (guest) => wordsIn(guest.tags?.toLowerCase() ?? '').some((tag) => tags.includes(tag)),
  };
  const excluded = new Set(excludedIn(selection).map(Number));
  return guests.filter(matchers[selection.mode]).filter(({ vmid }) => !excluded.has(vmid));
}

/** Returns whether the job runs again by itself. */
export const isScheduled = (job: BackupJob): boolean => job.enabled !== 0 && Boolean(job['next-run']);

/** Returns whether the next scheduled run of the job will back up at least one of the guests. */
export function willBackUpAny(job: BackupJob, guests: readonly Selectable[]): boolean {
  if (!isScheduled(job) || job['test-only']) return false;
  return matchingGuests(selectionOf(job), guests).some(({ node }) => (job.node ?? node) === node);
}

/** Returns the update that makes a job back up the guests too, or undefined if its list of guests cannot do that. */
export function changeToInclude(
  job: BackupJob,
  ...guests: readonly Selectable[]
): { vmid: string } | { exclude: string } | { all: true; delete: 'exclude' } | undefined {
  const added = new Set(guests.map(({ vmid }) => String(vmid)));
  const selection = selectionOf(job);
  const ids = idsIn(selection);
  if (!isScheduled(job) || job['test-only'] || guests.some(({ node }) => (job.node ?? node) !== node))
    return undefined;
  if (selection.mode === 'some')
    return [...ids, ...wordsIn(job.exclude ?? '')].some((id) => added.has(id))
      ? undefined
      : { vmid: [...ids, ...added].join(',') };
  if (selection.mode !== 'others' || ![...added].every((id) => ids.includes(id))) return undefined;
  const rest = ids.filter((id) => !added.has(id));
  return rest.length > 0 ? { exclude: rest.join(',') } : { all: true, delete: 'exclude' };
}

/** Converts the selection to API parameters. */
export function selectionParams(selection: GuestSelection): {
  all?: true;
  vmid?: string;
  exclude?: string;
  pool?: string;
  tags?: string;
} {
  const ids = idsIn(selection).join(',');
  const exclude = excludedIn(selection).join(',');
  const excluded = exclude === '' ? {} : { exclude };
  switch (selection.mode) {
    case 'some':
      return { vmid: ids, ...excluded };
    case 'pool':
      return { pool: selection.pool, ...excluded };
    case 'tags':
      return { tags: tagsIn(selection).join(','), ...excluded };
    case 'others':
      return { all: true, exclude: ids };
    default:
      return { all: true };
  }
}
