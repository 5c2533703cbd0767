/** Determines which guests are included in a backup request or in a backup job from `jobs.cfg`. */

import { splitList } from '@ryokan/api/schema/formats.ts';
import { type Section, sectionValue } from '../../config-store/documents/section-document.ts';
import type { GuestType } from '../../guests/core/guest-store.ts';

export interface Candidate {
  readonly vmid: number;
  readonly node: string;
  readonly pool?: string | undefined;
  readonly tags?: string | undefined;
}

/** Guest selection of a job or an API call. List items are separated by commas, semicolons or spaces. */
export interface Selection {
  readonly node?: string | undefined;
  readonly pool?: string | undefined;
  readonly vmid?: string | undefined;
  readonly tags?: string | undefined;
  readonly all?: boolean | undefined;
  readonly exclude?: string | undefined;
}

export const isEmptySelection = ({ vmid, pool, tags, all, exclude }: Selection): boolean =>
  !vmid && pool === undefined && !tags && !all && !exclude;

export const hasSelection = (job: Section): boolean =>
  ['vmid', 'pool', 'tags', 'exclude', 'class'].some((key) => sectionValue(job, key) !== undefined) ||
  sectionValue(job, 'all') === '1';

/** Returns the guest selection of a job from `jobs.cfg`. */
export function selectionIn({ lines }: Section): Selection {
  const job = new Map(lines);
  const [node, pool, vmid, tags, exclude] = ['node', 'pool', 'vmid', 'tags', 'exclude'].map((key) =>
    job.get(key),
  );
  return { node, pool, vmid, tags, exclude, all: job.get('all') === '1' };
}

/**
 * Returns a predicate for the selection. Guests are selected by `pool` (not including nested pools), by
 * `vmid`, by any of their `tags`, or by `all`. Guests listed in `exclude` are skipped, and `node` restricts
 * the selection to one node.
 */
export function selectionOf(selection: Selection): (guest: Candidate) => boolean {
  const { node, pool, vmid, tags, all, exclude } = selection;
  const excluded = vmidsIn(exclude);
  const onNode = (guest: Candidate) => (node ?? guest.node) === guest.node && !excluded.has(guest.vmid);
  if (pool !== undefined) return (guest) => onNode(guest) && guest.pool === pool;
  if (vmid !== undefined && vmid !== '') {
    const named = vmidsIn(vmid);
    return (guest) => onNode(guest) && named.has(guest.vmid);
  }
  const named = new Set(tagsIn(tags));
  if (named.size > 0) return (guest) => onNode(guest) && tagsIn(guest.tags).some((tag) => named.has(tag));
  return all || excluded.size > 0 ? (guest) => onNode(guest) && !isSelftestGuest(guest) : () => false;
}

export const firstSelftestVmid = 900_000_000;
export const selftestTag = 'ryokan-selftest';

/** A job for all guests would keep a backup of such a guest forever, or fail because the guest has disappeared. */
export const isSelftestGuest = ({ vmid, tags }: Pick<Candidate, 'vmid' | 'tags'>): boolean =>
  vmid >= firstSelftestVmid && tags === selftestTag;

/** Tags match in any letter case, because those of a guest are converted to lowercase when they are set. */
const tagsIn = (text = ''): string[] => splitList(text.toLowerCase());

/**
 * Returns the option that `selectionOf` follows and one that it ignores, if the selection has both. `all` with a pool
 * or tags is no conflict, because it reads as all guests that have them.
 */
export function conflictIn(selection: Selection): { used: string; ignored: string } | undefined {
  const [used, ignored] = (['pool', 'vmid', 'tags', 'all'] as const).filter((key) => selection[key]);
  return used && ignored && (ignored !== 'all' || used === 'vmid') ? { used, ignored } : undefined;
}

export const vmidsIn = (text = ''): Set<number> =>
  new Set(
    text
      .split(/[,;\s]+/)
      .filter(Boolean)
      .map(Number),
  );

/** Section type of a backup job in `jobs.cfg`. */
export const jobSectionType = 'vzdump';

export interface BackupGuest {
  readonly type: GuestType;
  readonly vmid: number;
}

export const isGuestJob = (job: Section): job is Section & { readonly type: string } =>
  ['vzdump', 'snapshot', 'power', 'update'].includes(job.type ?? '');

export function selectsOnly(job: Section, vmid: number): boolean {
  const listed = vmidsIn(sectionValue(job, 'vmid'));
  return listed.size === 1 && listed.has(vmid) && sectionValue(job, 'pool') === undefined;
}
