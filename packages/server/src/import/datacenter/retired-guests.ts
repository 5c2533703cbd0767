/** A cutover takes the original out of its backup jobs and its pool. The imported settings must still include it. */
import type { Section } from '../../config-store/documents/section-document.ts';
import type { Retirement } from '../assistant/source.ts';
import { withGuest } from '../pve/backup-jobs.ts';

/** By VMID at the source. */
export type Retirements = ReadonlyMap<string, Retirement>;

export function withRetiredGuests(section: Section, retirements: Retirements): Section {
  let { lines } = section;
  for (const [vmid, { jobs }] of retirements) {
    const change = jobs?.includes(section.id) && withGuest(Object.fromEntries(lines), vmid);
    if (!change) continue;
    lines = [
      ...lines.filter(([key]) => !Object.hasOwn(change, key)),
      ...Object.entries(change).flatMap(([key, value]) =>
        value === undefined ? [] : [[key, value] as const],
      ),
    ];
  }
  return { ...section, lines };
}

/** `text` is a user.cfg, in which a pool is `pool:ID:COMMENT:VMIDS:STORAGES:`. */
export const withRetiredMembers = (text: string, retirements: Retirements): string =>
  text.replace(
    /^(pool:([^:\n]+):[^:\n]*:)([^:\n]*)/gm,
    (_line, start: string, id: string, members: string) => {
      const left = [...retirements].flatMap(([vmid, { pool }]) => (pool === id ? vmid : []));
      return `${start}${[...new Set([...members.split(',').filter(Boolean), ...left])].join(',')}`;
    },
  );
