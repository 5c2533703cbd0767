/** The resource list has a row for a shared storage on each node. This merges them. */
import type { Resource } from './rows.ts';

export interface SharedStorage {
  /** The row that represents the storage: that of the first node that can use it, if any. */
  readonly row: Resource;
  /** Online nodes on which the storage is enabled but not available, although it is on another node. */
  readonly failingOn: readonly string[];
}

export const isSharedStorage = (row: Resource): boolean => row.type === 'storage' && row.shared === 1;

export function sharedStorages(resources: readonly Resource[]): SharedStorage[] {
  const online = new Set(
    resources.filter(({ type, status }) => type === 'node' && status === 'online').map(({ node }) => node),
  );
  const rows = resources.filter(isSharedStorage).sort((a, b) => (a.id < b.id ? -1 : 1));
  return [...new Set(rows.map(({ storage }) => storage))].sort().map((storage) => {
    const all = rows.filter((row) => row.storage === storage);
    const reachable = all.filter(({ node }) => online.has(node));
    const working = reachable.find(({ status }) => status === 'available');
    const failing = reachable.filter(({ status }) => status !== 'available' && status !== 'disabled');
    return {
      row: working ?? reachable[0] ?? (all[0] as Resource),
      failingOn: working ? failing.map(({ node = '' }) => node) : [],
    };
  });
}
