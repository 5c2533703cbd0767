/** Collects what can be reclaimed on all nodes, and withholds what may be in use. */

import { textOf } from '@ryokan/api/errors.ts';
import { taskList } from '@ryokan/api/methods/node/tasks.ts';
import {
  type ReclaimableItem,
  type ReclaimReport,
  reclaimCandidates,
  type SnapshotSize,
  type UncheckedItem,
} from '@ryokan/api/methods/storage/reclaim.ts';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { type AnyText, msg, withTexts } from '@ryokan/api/text.ts';
import { inspectState } from '../backup/core/guest-state.ts';
import type { ClusterClient } from '../cluster/rpc/cluster-client.ts';
import { withPreloadedGuests } from '../config-store/preloaded.ts';
import type { ConfigStore } from '../config-store/store.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import { guestOwner, guestProperties } from '../guests/core/guest-store.ts';
import { readStorageConfig } from '../storage/core/config/relative-paths.ts';
import { backendId, isForNode, isShared } from '../storage/core/config/storage-config.ts';
import type { StorageConfig } from '../storage/core/driver.ts';
import type { VolumeCaller } from '../storage/core/volume-access.ts';
import { damagedRecord } from './backups.ts';
import { oldSnapshots } from './snapshots.ts';

export interface ReclaimContext extends Pick<GuestServices, 'store' | 'paths' | 'settings'> {
  /** All nodes of the cluster, this one first. */
  readonly nodes: readonly string[];
  readonly caller: VolumeCaller;
  /** Returns a client that sends as the caller, and gives up after the timeout. */
  clientFor(timeoutMs: number): Pick<ClusterClient, 'send' | 'getOnce'>;
}

/** The running tasks of each node that has responded. */
type Activity = ReadonlyMap<string, readonly { readonly type: string; readonly id?: string }[]>;

const nodeTimeoutMs = 15_000;
const storageTimeoutMs = 120_000;

const skipped = (node: string, name: string | undefined, reason: AnyText): UncheckedItem => ({
  node,
  ...(name === undefined ? {} : { name }),
  ...withTexts({ reason }),
});

/** With `only`, the report covers just that storage, as this node sees it. */
export async function reclaimReport(
  context: ReclaimContext,
  { snapshotDays = 30, only }: { snapshotDays?: number | undefined; only?: string },
): Promise<ReclaimReport> {
  const { store, settings, caller, nodes } = context;
  const { activity, unchecked } = await readActivity(context, nodes);
  const places = readStorageConfig(store, context.paths)
    .storages.filter(({ storage }) => storage === (only ?? storage))
    // The backups of a paired site use no space here, and cannot be removed from here.
    .filter(({ type }) => type !== 'site')
    .filter(({ storage }) =>
      caller.can(`/storage/${storage}`, ['Datastore.AllocateSpace', 'Datastore.Allocate'], true),
    )
    .flatMap((config) => {
      const users = nodes.filter((node) => isForNode(config, node) && activity.has(node));
      return (isShared(config) ? [users] : users.map((node) => [node])).map((group) => ({ config, group }));
    })
    .filter(({ group }) => only === undefined || group.includes(settings.node));
  const reports = await Promise.all(
    places.map(async ({ config, group }) => ({
      config,
      group,
      ...(await storageReport(context, config, group, activity)),
    })),
  );
  unchecked.push(...reports.flatMap((report) => report.unchecked));
  // Two storages may name the same folder or pool.
  const distinct = (list: 'items' | 'unknown') =>
    new Map(
      reports.flatMap(({ config, [list]: items = [] }) => {
        const backends = new Map<string, string>();
        const backendOf = (node: string) => backends.getOrInsertComputed(node, () => backendId(config, node));
        return items.map(
          (item) => [`${backendOf(item.node)} ${parseVolumeId(item.name).name}`, item] as const,
        );
      }),
    ).values();
  const guests = withPreloadedGuests(store);
  const obstacles = new Map<number | undefined, UncheckedItem | undefined>();
  const offered = (candidates: readonly ReclaimableItem[]) =>
    candidates
      .filter((item) => {
        if (!obstacles.has(item.vmid)) obstacles.set(item.vmid, obstacleOf(guests, item, activity));
        return !obstacles.get(item.vmid);
      })
      .sort((a, b) => (b.used ?? 0) - (a.used ?? 0));
  const copiesOn = new Map(
    nodes.map((node) => [
      node,
      reports.flatMap(({ group, copies = [] }) => (group.includes(node) ? copies : [])),
    ]),
  );
  const snapshots = only ? [] : oldSnapshots(store, caller, snapshotDays, copiesOn);
  const items = offered([...distinct('items'), ...snapshots]);
  const unknown = offered([...distinct('unknown')]);
  unchecked.push(...[...obstacles.values()].flatMap((obstacle) => obstacle ?? []));
  return mergeReports([{ items, unknown, unchecked }]);
}

/** Omits `unknown` if it is empty. */
export function mergeReports(reports: readonly ReclaimReport[]): ReclaimReport {
  const unknown = reports.flatMap((report) => report.unknown ?? []);
  return {
    items: reports.flatMap(({ items }) => items),
    ...(unknown.length > 0 ? { unknown } : {}),
    unchecked: reports.flatMap(({ unchecked }) => unchecked),
  };
}

async function readActivity(
  context: ReclaimContext,
  nodes: readonly string[],
): Promise<{ activity: Activity; unchecked: UncheckedItem[] }> {
  const unchecked: UncheckedItem[] = [];
  const entries = await Promise.all(
    nodes.map(async (node) => {
      try {
        const params = { node, source: 'active', limit: 1000 } as const;
        return [[node, await context.clientFor(nodeTimeoutMs).getOnce(node, taskList, params)] as const];
      } catch {
        unchecked.push(skipped(node, undefined, silentNode(node)));
        return [];
      }
    }),
  );
  return { activity: new Map(entries.flat()), unchecked };
}

const silentNode = (node: string) => msg`[reclaim.silentNode] Node '${node}' does not respond.`;

/** Returns the report of the first of `nodes` that can read the storage. */
async function storageReport(
  context: ReclaimContext,
  { storage }: StorageConfig,
  nodes: readonly string[],
  activity: Activity,
): Promise<ReclaimReport & { readonly copies?: SnapshotSize[] }> {
  const failures: UncheckedItem[] = [];
  const client = context.clientFor(storageTimeoutMs);
  // A task does not publish which backup it reads.
  const restoring = nodes.find((node) => activity.get(node)?.some(({ type }) => type.includes('restore')));
  for (const node of nodes) {
    try {
      const report = await client.send(node, reclaimCandidates, { node, storage });
      const { items, unknown = [] } = report;
      const isDisk = ({ kind }: ReclaimableItem) => kind !== 'backup';
      if (restoring === undefined || [...items, ...unknown].every(isDisk)) return report;
      const reason = msg`[reclaim.restoreRunning] A running restore may be reading one of the backups.`;
      return {
        ...report,
        items: items.filter(isDisk),
        unknown: unknown.filter(isDisk),
        unchecked: [...report.unchecked, skipped(restoring, storage, reason)],
      };
    } catch (error) {
      failures.push(skipped(node, storage, textOf(error)));
    }
  }
  return { items: [], unchecked: failures.slice(0, 1) };
}

/** Returns why nothing with the item's VMID may be offered now. */
function obstacleOf(
  store: ConfigStore,
  { vmid }: ReclaimableItem,
  activity: Activity,
): UncheckedItem | undefined {
  const owner = vmid === undefined ? undefined : guestOwner(store, vmid);
  if (vmid === undefined || !owner) return undefined;
  const because = (reason: AnyText) => skipped(owner.node, String(vmid), reason);
  const tasks = activity.get(owner.node);
  if (!tasks) return because(silentNode(owner.node));
  const { value, damage } = inspectState(store, vmid);
  if (damage) return because(damagedRecord);
  if (value?.liveRestore || value?.restoringFrom?.length)
    return because(msg`[reclaim.unfinishedRestore] Guest ${vmid} has an unfinished restore.`);
  // Consoles are tasks too, but use no volume.
  const isBusy = tasks.some(({ id, type }) => id === String(vmid) && !type.endsWith('proxy'));
  if (!isBusy && !guestProperties(store, owner.type, owner.node, vmid).lock) return undefined;
  return because(msg`[reclaim.busyGuest] Guest ${vmid} is locked or has a running task.`);
}
