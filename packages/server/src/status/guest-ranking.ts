/** Joins the resource table with what each node knows about the usage of guests, and ranks them. */
import type { ParamsOf } from '@ryokan/api/method.ts';
import type { GuestUsage, guestUsage, NodeGuestUsage } from '@ryokan/api/methods/guests/guest-usage.ts';
import { withTexts } from '@ryokan/api/text.ts';
import { mergeSummaries, sizingOf } from '../metrics/sizing.ts';
import type { ResourceRow } from './resource-row.ts';

/** The responses by node. A node that did not respond is absent. */
export type UsageByNode = ReadonlyMap<string, readonly NodeGuestUsage[]>;

/** An unknown value ranks last. */
const ranks = {
  cpu: (row) => row.cpus ?? -1,
  memory: (row) => row.mem ?? -1,
  disk: (row) => (row['read-rate'] ?? -1) + (row['write-rate'] ?? 0),
  pressure: (row) =>
    Math.max(row.pressurecpusome ?? -1, row.pressurememorysome ?? -1, row.pressureiosome ?? -1),
} satisfies Record<string, (row: GuestUsage) => number>;

export function rankGuests(
  resources: readonly ResourceRow[],
  reports: UsageByNode,
  { sort = 'cpu', sizing }: ParamsOf<typeof guestUsage>,
): GuestUsage[] {
  const byVmid = Map.groupBy(
    [...reports].flatMap(([node, rows]) => rows.map((usage) => ({ node, usage }))),
    ({ usage }) => usage.vmid,
  );
  const rows = resources.flatMap((resource): GuestUsage | [] => {
    const { type, vmid = 0, name, node = '', status = 'unknown', maxcpu = 1, maxmem = 0 } = resource;
    if ((type !== 'qemu' && type !== 'lxc') || resource.template) return [];
    const parts = byVmid.get(vmid) ?? [];
    const isUp = status === 'running' || status === 'paused';
    const own = isUp ? parts.find((part) => part.node === node)?.usage : undefined;
    const { month: _month, 'reports-memory': reportsMemory, ...live } = own ?? { vmid };
    // The other nodes have only what the guest did before it moved.
    const month = reports.has(node)
      ? mergeSummaries(parts.flatMap(({ usage }) => usage.month ?? []))
      : undefined;
    const { reason, ...verdict } = sizingOf(
      { type, maxcpu, maxmem, reportsMemory: reportsMemory === 1 },
      month,
    );
    const used = isUp ? { cpus: (resource.cpu ?? 0) * Math.max(1, maxcpu), mem: resource.mem } : {};
    const identity = { vmid, type, name, node, status, maxcpu, maxmem };
    return { ...identity, ...used, ...live, ...verdict, ...withTexts({ reason }) };
  });
  const rank = ranks[sort];
  return rows
    .filter((row) => sizing === undefined || row.sizing === sizing)
    .sort((a, b) => rank(b) - rank(a) || a.vmid - b.vmid);
}
