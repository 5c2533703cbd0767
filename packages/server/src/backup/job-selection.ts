/** Which guests a backup or a backup job of `jobs.cfg` includes. */
import { splitList } from '@ryokan/api/schema/formats.ts';
import type { Section } from '../config-store/documents/section-document.ts';

export interface Candidate {
  readonly vmid: number;
  readonly node: string;
  readonly pool?: string | undefined;
  readonly tags?: string | undefined;
}

/** How a job or a call names guests; lists have commas, semicolons or blanks between the ids. */
export interface Selection {
  readonly node?: string | undefined;
  readonly pool?: string | undefined;
  readonly vmid?: string | undefined;
  readonly tags?: string | undefined;
  readonly all?: boolean | undefined;
  readonly exclude?: string | undefined;
}

/** The VMIDs that at least one enabled job backs up. */
export function guestsInJobs(jobs: readonly Section[], guests: readonly Candidate[]): Set<number> {
  const enabled = jobs.filter(({ type, lines }) => {
    const values = new Map(lines);
    return type === 'vzdump' && values.get('enabled') !== '0' && values.get('test-only') !== '1';
  });
  const selections = enabled.map((job) => selectionOf(selectionIn(job)));
  return new Set(guests.filter((guest) => selections.some((has) => has(guest))).map(({ vmid }) => vmid));
}

/** What a job of `jobs.cfg` selects. */
export function selectionIn({ lines }: Section): Selection {
  const job = new Map(lines);
  const [node, pool, vmid, tags, exclude] = ['node', 'pool', 'vmid', 'tags', 'exclude'].map((key) =>
    job.get(key),
  );
  return { node, pool, vmid, tags, exclude, all: job.get('all') === '1' };
}

/**
 * Guests are named by `pool` (those of the pools inside it are not meant), by `vmid`, by one of their `tags`, or it is `all` of them but
 * those in `exclude`; `node` narrows each of them down to one node.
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
  const named = new Set(splitList(tags ?? ''));
  if (named.size > 0)
    return (guest) => onNode(guest) && splitList(guest.tags ?? '').some((tag) => named.has(tag));
  return all || excluded.size > 0 ? onNode : () => false;
}

export const vmidsIn = (text = ''): Set<number> =>
  new Set(
    text
      .split(/[,;\s]+/)
      .filter(Boolean)
      .map(Number),
  );
