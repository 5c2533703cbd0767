/** Computes totals from the resource list for the datacenter summary page. */
import { condition, isGuest, type Resource } from '../../api/rows.ts';

export interface Totals {
  readonly nodes: { readonly online: number; readonly offline: number };
  /** Guest counts by state. Templates never run, so they do not count. */
  readonly guests: {
    readonly total: number;
    readonly running: number;
    readonly paused: number;
    readonly stopped: number;
    readonly failed: number;
    readonly troubled: number;
  };
  /** Usage and capacity. `cpu` is in number of CPUs, `memory` and `storage` are in bytes. */
  readonly cpu: { readonly used: number; readonly total: number };
  readonly memory: { readonly used: number; readonly total: number };
  readonly storage: { readonly used: number; readonly total: number; readonly free: number };
}

/** Sums up the resource list. A shared storage is listed once per node but counted only once. */
export function totalsOf(rows: readonly Resource[]): Totals {
  const nodes = rows.filter((row) => row.type === 'node');
  const online = nodes.filter((row) => row.status === 'online');
  const guests = rows.filter(isGuest).filter(({ template }) => !template);
  const states = guests.map(condition);
  const count = (...wanted: string[]) => states.filter((state) => wanted.includes(state)).length;
  const storages = new Map(
    rows
      .filter((row) => row.type === 'storage' && row.plugintype !== 'site')
      .map((row) => [row.shared ? row.storage : row.id, row] as const),
  );
  const sum = (list: Iterable<Resource>, value: (row: Resource) => number | undefined) => {
    let total = 0;
    for (const row of list) total += value(row) ?? 0;
    return total;
  };
  return {
    nodes: { online: online.length, offline: nodes.length - online.length },
    guests: {
      total: guests.length,
      running: count('running'),
      paused: count('paused', 'hibernated'),
      stopped: count('stopped'),
      failed: count('error', 'failed'),
      troubled: count('unknown'),
    },
    cpu: {
      used: sum(online, (row) => (row.cpu ?? 0) * (row.maxcpu ?? 0)),
      total: sum(online, (row) => row.maxcpu),
    },
    memory: { used: sum(online, (row) => row.mem), total: sum(online, (row) => row.maxmem) },
    storage: {
      used: sum(storages.values(), (row) => row.disk),
      total: sum(storages.values(), (row) => row.maxdisk),
      // Reserves and quotas make this less than the difference.
      free: sum(storages.values(), ({ avail, maxdisk = 0, disk = 0 }) => avail ?? maxdisk - disk),
    },
  };
}
