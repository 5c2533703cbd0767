/** Groups guests by pool or tag. The group '' holds the guests that have none. */
import { type Guest, isGuest, type Resource, tagsOf } from './rows.ts';

export const groupings = ['pool', 'tag'] as const;
export type Grouping = (typeof groupings)[number];

export const ungroupedLabels = { pool: 'group.noPool', tag: 'group.noTag' } as const;

export function groupsOf(guest: Guest, by: Grouping): string[] {
  const names = by === 'pool' ? [guest.pool ?? ''] : [...new Set(tagsOf(guest))];
  return names.length > 0 ? names : [''];
}

/** Returns the groups in natural order, with '' last. Empty pools are included. */
export function guestGroups(rows: readonly Resource[], by: Grouping): [name: string, guests: Guest[]][] {
  const groups = new Map<string, Guest[]>();
  for (const { type, pool } of rows) if (type === by && pool) groups.set(pool, []);
  for (const guest of rows.filter(isGuest)) {
    for (const name of groupsOf(guest, by)) {
      const members = groups.get(name);
      if (members) members.push(guest);
      else groups.set(name, [guest]);
    }
  }
  const { compare } = new Intl.Collator('en', { numeric: true });
  return [...groups].sort(([a], [b]) => Number(a === '') - Number(b === '') || compare(a, b));
}

export const groupPath = (by: Grouping, name: string): string =>
  `/datacenter/search?${new URLSearchParams({ [by]: name })}`;
