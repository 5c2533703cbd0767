/** Adds the usage of their running guests to the pools in a list of resources, as Proxmox VE does. */
import type { ResourceRow } from './resource-row.ts';

export function withPoolUsage(rows: readonly ResourceRow[]): readonly ResourceRow[] {
  if (!rows.some(({ type }) => type === 'pool')) return rows;
  const totals = new Map<string, Record<'uptime' | 'mem' | 'maxmem' | 'busyCpus' | 'maxcpu', number>>();
  for (const { vmid, pool, status, uptime = 0, mem = 0, maxmem = 0, cpu = 0, maxcpu = 0 } of rows) {
    if (vmid === undefined || pool === undefined || status === 'stopped' || status === 'unknown') continue;
    const total = totals.get(pool) ?? { uptime: 0, mem: 0, maxmem: 0, busyCpus: 0, maxcpu: 0 };
    total.uptime = Math.max(total.uptime, uptime);
    total.mem += mem;
    total.maxmem += maxmem;
    total.busyCpus += cpu * maxcpu;
    total.maxcpu += maxcpu;
    totals.set(pool, total);
  }
  return rows.map((row) => {
    const total = row.type === 'pool' ? totals.get(row.pool ?? '') : undefined;
    if (!total) return row;
    const { busyCpus, ...usage } = total;
    return { ...row, ...usage, cpu: busyCpus / (usage.maxcpu || 1) };
  });
}
