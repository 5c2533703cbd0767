/** Decides where the running guests of a node go while it is updated. */

import { textOf } from '@ryokan/api/errors.ts';
import { clusterResources } from '@ryokan/api/methods/cluster/cluster.ts';
import { lxcList } from '@ryokan/api/methods/lxc/lxc.ts';
import { lxcMigratePrecondition } from '@ryokan/api/methods/migration/lxc-migration.ts';
import { migrationOutlook } from '@ryokan/api/methods/migration/outlook.ts';
import { qemuMigratePrecondition } from '@ryokan/api/methods/migration/qemu-migration.ts';
import { qemuList } from '@ryokan/api/methods/qemu/qemu.ts';
import { type AnyText, msg, textIn } from '@ryokan/api/text.ts';
import type { ClusterClient } from '../../../cluster/rpc/cluster-client.ts';
import { datacenterOption } from '../../../config-store/documents/datacenter-options.ts';
import type { ConfigStore } from '../../../config-store/store.ts';
import { configuredHaGuests } from '../../../guests/core/ha-start.ts';
import { readScheduling } from '../../../ha/configuration.ts';
import type { Usage } from '../../../ha/placement/usage.ts';
import { usageOfAllGuests } from '../../../ha/placement/usage.ts';
import type { ManagerStatus } from '../../../ha/status.ts';
import { readManagerStatus } from '../../../ha/status.ts';
import { loadOf } from '../../../status/ha-load.ts';
import type { GuestMove } from './record.ts';

export interface RunningGuest {
  readonly vmid: number;
  readonly type: GuestMove['type'];
  readonly memoryBytes: number;
  /** Free memory that the target must have. It refuses a VM unless all of its configured memory would fit. */
  readonly requiredBytes?: number;
}

export interface Candidate extends RunningGuest {
  readonly isHa: boolean;
  /** Nodes to which the guest can migrate. */
  readonly allowed: readonly string[];
  /** Allowed nodes that did not answer every check. They are the last choice. */
  readonly unchecked?: readonly string[];
  /** Why the migration to a node would be refused. Unlike an obstacle, this may be temporary. */
  readonly refusal?: AnyText | undefined;
  /** Why the guest cannot migrate at all. */
  readonly obstacle?: AnyText;
  /** Why the node could not tell where the guest can migrate. */
  readonly queryError?: AnyText;
}

export interface Placement {
  readonly moves: GuestMove[];
  readonly blockers: AnyText[];
  /** Whether a shutdown or blocker may have a temporary cause: a failed query, or the state of the other nodes. */
  isTentative?: true;
}

/** Share of a node's memory that stays free. */
const memoryReserve = 0.05;
const maxConcurrentQueries = 8;

export const managerStatus = (store: Pick<ConfigStore, 'get'>): Partial<ManagerStatus> =>
  readManagerStatus(store);

export const isInMaintenance = (store: Pick<ConfigStore, 'get'>, node: string): boolean =>
  managerStatus(store).node_request?.[node]?.maintenance === 1;

/** Asks the node itself, because the resource table of the cluster lags behind. */
export async function runningGuests(client: ClusterClient, node: string): Promise<RunningGuest[]> {
  const vms = (await client.get(node, qemuList, { node })).map((row) => ({ ...row, type: 'qemu' as const }));
  const containers = (await client.get(node, lxcList, { node })).map((row) => ({
    ...row,
    type: 'lxc' as const,
  }));
  return [...vms, ...containers]
    .filter(({ status }) => status !== 'stopped')
    .map((row) => {
      const onHost = 'memhost' in row ? Number(row.memhost) : 0;
      const { vmid, type, mem, maxmem = 0 } = row;
      return {
        vmid,
        type,
        memoryBytes: onHost || mem || maxmem,
        requiredBytes: type === 'qemu' ? maxmem : 0,
      };
    });
}

export async function planDrain(
  client: ClusterClient,
  store: Pick<ConfigStore, 'get'>,
  node: string,
  mayShutDown: boolean,
): Promise<Placement> {
  const guests = await runningGuests(client, node);
  const haGuests = configuredHaGuests(store);
  const candidates: Candidate[] = [];
  const queue = guests.values();
  const work = async () => {
    for (const guest of queue) {
      const targets = await targetsOf(client, node, guest).catch((error) => ({
        allowed: [],
        queryError: textOf(error),
      }));
      candidates.push({ ...guest, isHa: haGuests.has(guest.vmid), ...targets });
    }
  };
  await Promise.all(Array.from({ length: maxConcurrentQueries }, work));
  const free = new Map<string, number>();
  const rows = await client.get(node, clusterResources, {});
  for (const row of rows.filter(({ type }) => type === 'node')) {
    const { node: name = '', status, maxmem = 0, mem = 0 } = row;
    if (name !== node && status === 'online' && !isInMaintenance(store, name))
      free.set(name, maxmem * (1 - memoryReserve) - mem);
  }
  const { mode } = readScheduling(datacenterOption(store, 'crs'));
  return place(
    candidates,
    free,
    mayShutDown,
    usageOfAllGuests(mode, loadOf(rows.filter((row) => row.type !== 'node' || free.has(row.node ?? '')))),
  );
}

async function targetsOf(
  client: ClusterClient,
  node: string,
  { vmid, type }: RunningGuest,
): Promise<Pick<Candidate, 'allowed' | 'unchecked' | 'refusal' | 'obstacle'>> {
  const method = type === 'lxc' ? lxcMigratePrecondition : qemuMigratePrecondition;
  const found = migrationOutlook(await client.getOnce(node, method, { node, vmid }));
  const local = [...found.localResources, ...found.discs].join(', ');
  if (local) return { allowed: [], obstacle: msg`[updates.usesLocal] it uses ${local} of this node` };
  const refusal = textIn(Object.values(found.refusals)[0] ?? {}, 'reason');
  return { allowed: found.targets, unchecked: found.unchecked, refusal };
}

/** Returns whether a node accepts all of these guests, which migrate in the order of their VMIDs. */
function acceptsAll(freeBytes: number, guests: readonly RunningGuest[]): boolean {
  let left = freeBytes;
  for (const { memoryBytes, requiredBytes = 0 } of [...guests].sort((a, b) => a.vmid - b.vmid)) {
    if (left < Math.max(memoryBytes, requiredBytes)) return false;
    left -= memoryBytes;
  }
  return true;
}

/** Lets the HA scheduler choose the targets, unless its choice strands guests that fit if only free memory counts. */
export function place(
  candidates: readonly Candidate[],
  freeBytes: ReadonlyMap<string, number>,
  mayShutDown: boolean,
  usage?: Usage,
): Placement {
  const migrations = ({ moves }: Placement) => moves.filter(({ action }) => action !== 'shutdown').length;
  const scheduled = placeInOrder(candidates, freeBytes, mayShutDown, usage);
  const byMemory = placeInOrder(candidates, freeBytes, mayShutDown);
  return migrations(byMemory) > migrations(scheduled) ? byMemory : scheduled;
}

/** Places the guests with the fewest targets first, then the largest. */
function placeInOrder(
  candidates: readonly Candidate[],
  freeBytes: ReadonlyMap<string, number>,
  mayShutDown: boolean,
  usage?: Usage,
): Placement {
  const free = new Map(freeBytes);
  const freeOn = (node: string) => free.get(node) ?? 0;
  const placed = new Map<string, RunningGuest[]>();
  const placement: Placement = { moves: [], blockers: [] };
  const ordered = [...candidates].sort(
    (a, b) => a.allowed.length - b.allowed.length || b.memoryBytes - a.memoryBytes || a.vmid - b.vmid,
  );
  for (const candidate of ordered) {
    const { vmid, type, memoryBytes, isHa, allowed, obstacle, queryError } = candidate;
    if (queryError !== undefined) {
      placement.isTentative = true;
      placement.blockers.push(
        msg`[updates.guestUnchecked] Failed to check whether guest ${vmid} can migrate: ${queryError}`,
      );
      continue;
    }
    const guest = { vmid, type, ...(isHa ? { ha: 1 as const } : {}) };
    const targets = allowed.filter((node) => free.has(node)).sort((a, b) => freeOn(b) - freeOn(a));
    const guestsOn = (node: string) => [...(placed.get(node) ?? []), candidate];
    const fitting = targets.filter((node) => acceptsAll(freeBytes.get(node) ?? 0, guestsOn(node)));
    const checked = fitting.filter((node) => !candidate.unchecked?.includes(node));
    const sid = `${type === 'qemu' ? 'vm' : 'ct'}:${vmid}`;
    const target = usage ? usage.best(sid, checked.length > 0 ? checked : fitting) : fitting[0];
    if (target !== undefined) {
      usage?.add(sid, target);
      placed.set(target, guestsOn(target));
      free.set(target, freeOn(target) - memoryBytes);
      placement.moves.push({ ...guest, action: type === 'qemu' ? 'migrate' : 'restart', target });
    } else if (mayShutDown) {
      if (obstacle === undefined) placement.isTentative = true;
      placement.moves.push({ ...guest, action: 'shutdown' });
    } else {
      const reason =
        targets.length === 0
          ? (obstacle ?? candidate.refusal ?? msg`[updates.noTarget] no other node can run it`)
          : msg`[updates.noMemory] no other node has enough free memory`;
      placement.blockers.push(
        msg`[updates.guestStuck] Guest ${vmid} cannot migrate: ${reason}. Fix that, shut the guest down, or use the option shutdown-guests`,
      );
    }
  }
  placement.moves.sort((a, b) => a.vmid - b.vmid);
  return placement;
}
