/** Works out what a cluster update would do, and what prevents it. */
import { createHash } from 'node:crypto';
import { ParameterError, RyokanError, textOf } from '@ryokan/api/errors.ts';
import type { ResultOf } from '@ryokan/api/method.ts';
import { clusterHealth } from '@ryokan/api/methods/cluster/cluster-health.ts';
import type { clusterUpdatePlan } from '@ryokan/api/methods/cluster/cluster-update.ts';
import { nodeAptReadiness, nodeAptStatus } from '@ryokan/api/methods/node/packages.ts';
import { splitList } from '@ryokan/api/schema/formats.ts';
import { type AnyText, msg, textIn, withTexts } from '@ryokan/api/text.ts';
import { type Members, readMembers } from '../../../cluster/members-document.ts';
import type { ClusterClient } from '../../../cluster/rpc/cluster-client.ts';
import { keepsQuorumWithout } from '../../../cluster/votes/order.ts';
import type { ConfigStore } from '../../../config-store/store.ts';
import { configuredHaGuests } from '../../../guests/core/ha-start.ts';
import { armFirst } from '../../../ha/request-checks.ts';
import { removalRefusal } from '../install.ts';
import type { UpdateStatus } from '../status.ts';
import { managerStatus, planDrain } from './placement.ts';
import type { GuestMove, RunOptions } from './record.ts';

export interface Planner {
  readonly client: ClusterClient;
  readonly store: ConfigStore;
  /** The coordinating node. */
  readonly self: string;
}

export interface NodePlan {
  readonly node: string;
  /** Undefined if the node could not be queried. */
  readonly status?: UpdateStatus;
  readonly skip: boolean;
  readonly reboots?: boolean;
  readonly moves: readonly GuestMove[];
  readonly blockers: readonly AnyText[];
}

export function requireCluster(store: ConfigStore): Members {
  const members = readMembers(store);
  if (members && Object.keys(members.nodes).length > 1) return members;
  throw new RyokanError(
    'state',
    msg`[updates.noCluster] a cluster update needs at least two nodes. Run 'pvenode updates install' instead`,
  );
}

/** The coordinator goes last, so that the same version of Ryokan runs the whole update. */
export function nodesInOrder(store: ConfigStore, self: string, listed: string | undefined): string[] {
  const all = Object.keys(requireCluster(store).nodes).sort();
  const chosen = listed ? splitList(listed) : all;
  if (chosen.length === 0)
    throw new ParameterError({
      nodes: msg`[updates.noNodes] the list names no node. Omit it to update all nodes`,
    });
  const unknown = chosen.find((node) => !all.includes(node));
  if (unknown !== undefined)
    throw new ParameterError({ nodes: msg`[cluster.noSuchNode] no such node '${unknown}'` });
  return [...all.filter((node) => node !== self), self].filter((node) => chosen.includes(node));
}

export const hasPackageWork = ({ updates, removals, broken }: UpdateStatus): boolean =>
  updates + removals.length + broken.length > 0;

export const needsReboot = (status: UpdateStatus, { reboot = 'auto' }: RunOptions): boolean =>
  reboot === 'always' || (reboot === 'auto' && status['reboot-required'] === 1);

/** Guests leave before the installation only in this case. Otherwise they leave afterwards, if a package asks for a reboot. */
export const expectsReboot = (status: UpdateStatus, options: RunOptions): boolean =>
  needsReboot(status, options) || (options.reboot !== 'never' && status['reboot-expected'] === 1);

/** Returns the notice about a new kernel that has failed its trial, or that will boot without one. */
export const kernelWarning = (
  report: Pick<UpdateStatus, 'kernel-trial' | 'kernel-notice' | 'texts'>,
): AnyText | undefined =>
  report['kernel-trial'] === 'pending' ? undefined : textIn(report, 'kernel-notice');

/** Returns why the cluster cannot do without the node, or undefined if it can. */
export async function quorumObstacle(
  { client, store, self }: Planner,
  node: string,
): Promise<AnyText | undefined> {
  const cluster = requireCluster(store);
  const online = (await client.getOnce(self, clusterHealth, {})).members.filter((member) => member.online);
  const presence = {
    isOnline: (other: string) => online.some(({ name }) => name === other),
    isVoting: (other: string) => online.some(({ name, vote }) => name === other && vote),
  };
  if (keepsQuorumWithout(cluster, node, 'shutdown', presence)) return undefined;
  return msg`[updates.quorumNeeded] the cluster would lose its quorum while node '${node}' reboots. Start the other nodes, or add a witness`;
}

export const planUpdate = (planner: Planner, options: RunOptions): Promise<NodePlan[]> =>
  Promise.all(
    nodesInOrder(planner.store, planner.self, options.nodes).map((node) =>
      planNode(planner, node, options).catch((error: unknown) => {
        const reason = msg`[updates.nodeUnknown] failed to query the node, which may be offline: ${textOf(error)}`;
        return { node, skip: false, moves: [], blockers: [reason] };
      }),
    ),
  );

async function planNode(planner: Planner, node: string, options: RunOptions): Promise<NodePlan> {
  const { client, store } = planner;
  const status = await client.get(node, nodeAptStatus, { node });
  const readOnly = textIn(status, 'read-only');
  if (readOnly) return { node, status, skip: false, moves: [], blockers: [readOnly] };
  if (!hasPackageWork(status) && !needsReboot(status, options))
    return { node, status, skip: true, moves: [], blockers: [] };
  const reboots = expectsReboot(status, options);
  const { moves, blockers } = reboots
    ? await planDrain(client, store, node, options['shutdown-guests'] === true)
    : { moves: [], blockers: [] };
  const problems: (AnyText | undefined)[] = [removalRefusal(status.removals, options['allow-removals'])];
  if (options.reboot !== 'never')
    problems.push(
      configuredHaGuests(store).size > 0 && managerStatus(store).disarm ? armFirst : undefined,
      textIn(await client.get(node, nodeAptReadiness, { node }), 'power-problem'),
      await quorumObstacle(planner, node),
    );
  return {
    node,
    status,
    skip: false,
    reboots,
    moves,
    blockers: [...problems.flatMap((text) => text ?? []), ...blockers],
  };
}

export const planDigest = (plan: readonly NodePlan[]): string =>
  createHash('sha1')
    .update(plan.map(({ node, status }) => `${node}=${status?.digest}`).join())
    .digest('hex');

export const planResult = (plan: readonly NodePlan[]): ResultOf<typeof clusterUpdatePlan> => ({
  digest: planDigest(plan),
  nodes: plan.map(({ node, status, skip, reboots, moves, blockers }) => ({
    node,
    skip: skip ? 1 : 0,
    updates: status?.updates ?? 0,
    security: status?.security ?? 0,
    removals: status?.removals ?? [],
    held: status?.held ?? [],
    'lists-outdated': status?.['lists-outdated'] ?? 0,
    'reboot-required': status?.['reboot-required'] ?? 0,
    'reboot-expected': reboots ? 1 : 0,
    guests: [...moves],
    ...withTexts({ blockers, 'kernel-warning': status && kernelWarning(status) }),
  })),
});
