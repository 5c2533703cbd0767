/** Describes what the tasks of a class delete, and who loses access. A manager of a class sees all of it. */
import { msg } from '@ryokan/api/text.ts';
import { readUserConfig } from '../../access/access-documents.ts';
import type { ClassChange } from '../../classes/change.ts';
import type { Holding } from '../../classes/holdings.ts';
import { plannedUsers } from '../../classes/ownership.ts';
import type { PlannedConsequence } from '../../config-store/dry-run.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import { groupName, poolName, userName } from './access.ts';
import { networkName } from './dependents.ts';

const describe = {
  guest: () => ({ kind: 'guest' }),
  volume: (id) => ({ kind: 'volume', name: id }),
  network: (id) => ({ kind: 'setting', name: networkName(id) }),
  account: (id) => ({ kind: 'user', name: userName(id) }),
  pool: (id) => ({ kind: 'pool', name: poolName(id) }),
  group: (id) => ({ kind: 'group', name: groupName(id) }),
} satisfies Record<Holding['kind'], (id: string) => Pick<PlannedConsequence, 'kind' | 'name'>>;

export const deletedHoldings = (holdings: readonly Holding[]): PlannedConsequence[] =>
  holdings.flatMap(({ kind, id, kept }) => (kept ? [] : { action: 'delete', id, ...describe[kind](id) }));

export function leavingMembers(store: ConfigStore, { before, next }: ClassChange): PlannedConsequence[] {
  const config = readUserConfig(store);
  const staying = new Set(plannedUsers(config, next.plan));
  const detail = msg`[consequence.leavesClass] loses access to the guests of the class`;
  return (before ? plannedUsers(config, before) : [])
    .filter((id) => !staying.has(id))
    .map((id) => ({ action: 'break', kind: 'user', id, name: userName(id), detail }));
}
