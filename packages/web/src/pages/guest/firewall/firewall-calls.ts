/**
 * API calls for the firewall of a guest, a node or the datacenter. All firewall queries are refetched after
 * each change.
 */

import type { ResultOf } from '@ryokan/api/method.ts';
import {
  clusterFirewall,
  containerFirewall,
  guestFirewall,
  nodeFirewall,
  vnetFirewall,
} from '@ryokan/api/methods/firewall/firewall.ts';
import type { GuestRef } from '../../../api/guest-kinds.ts';
import { retryOnNewConnection } from '../../../api/new-connection.ts';
import { invalidate } from '../../../api/query.ts';
import { run } from '../../../api/run.ts';
import { api } from '../../../api/session.ts';
import { translate } from '../../../i18n/index.ts';

export type Rule = ResultOf<typeof guestFirewall.rules.list>[number];
export type Alias = ResultOf<typeof guestFirewall.aliases.list>[number];
export type IpSet = ResultOf<typeof guestFirewall.ipset.list>[number];
export type SetMember = ResultOf<typeof guestFirewall.ipset.members>[number];
export type Options = ResultOf<typeof guestFirewall.options.get>;

/** The object whose firewall is displayed or edited. */
export interface FirewallTarget {
  readonly level: 'guest' | 'node' | 'datacenter' | 'group' | 'vnet';
  /** Set only for a guest firewall. */
  readonly guest?: GuestRef;
  /** API methods for this level. All levels take the same parameters, except for those in `path`. */
  readonly calls: typeof guestFirewall;
  /** Path parameters for the API methods. */
  readonly path: { readonly node: string; readonly vmid: number };
  /** Whether the user may change the firewall. */
  readonly mayChange: boolean;
  /**
   * The node whose own traffic this firewall filters. That node reverts a change unless the client confirms
   * it.
   */
  readonly confirmOnNode?: string;
}

export function firewallOf(guest: GuestRef, mayChange: boolean): FirewallTarget {
  const { type, node, vmid } = guest;
  const calls = type === 'lxc' ? containerFirewall : guestFirewall;
  return { level: 'guest', guest, calls, path: { node, vmid }, mayChange };
}

/**
 * Builds a target for a node or the datacenter. These levels lack some of the methods in `calls`, but their
 * pages never use those methods.
 */
const target = (
  level: FirewallTarget['level'],
  calls: unknown,
  path: { readonly node?: string; readonly group?: string; readonly vnet?: string },
  mayChange: boolean,
): FirewallTarget => ({
  level,
  calls: calls as FirewallTarget['calls'],
  path: path as FirewallTarget['path'],
  mayChange,
  // Datacenter rules are confirmed on the node that serves this page.
  ...(level === 'vnet' ? {} : { confirmOnNode: path.node ?? 'localhost' }),
});

export const datacenterFirewall = (mayChange: boolean): FirewallTarget =>
  target('datacenter', clusterFirewall, {}, mayChange);
export const firewallOfNode = (node: string, mayChange: boolean): FirewallTarget =>
  target('node', nodeFirewall, { node }, mayChange);
export const firewallOfVnet = (vnet: string, mayChange: boolean): FirewallTarget =>
  target('vnet', vnetFirewall, { vnet }, mayChange);
export const firewallOfGroup = (group: string, mayChange: boolean): FirewallTarget =>
  target('group', { rules: clusterFirewall.groups.rules }, { group }, mayChange);

const firewallQueries = [
  ...[guestFirewall, containerFirewall, clusterFirewall].flatMap((calls) => [
    calls.rules.list,
    calls.aliases.list,
    calls.ipset.list,
    calls.ipset.members,
    calls.options.get,
  ]),
  ...[guestFirewall.status, containerFirewall.status, nodeFirewall.rules.list, nodeFirewall.options.get],
  ...[vnetFirewall.rules.list, vnetFirewall.options.get],
  ...[clusterFirewall.groups.list, clusterFirewall.groups.rules.list],
];

/**
 * Delay in ms before refetching the status. The node batches changes briefly before loading them, so the
 * status lags behind.
 */
const statusDelayMs = 400;

/** Refetches all firewall queries. */
export async function refreshFirewall(): Promise<void> {
  await invalidate(...firewallQueries);
  setTimeout(() => void invalidate(guestFirewall.status, containerFirewall.status), statusDelayMs);
}

/** Runs a change that has no dialog. A failure is shown as a toast. */
export function runFirewallChange(target: FirewallTarget, call: () => Promise<unknown>): void {
  void run(translate('firewall.changeFailed'), () => commitFirewallChange(target, call())).then(
    refreshFirewall,
  );
}

/**
 * Waits for a firewall change to complete. If the change affects a node's own traffic, it is then confirmed
 * over a new connection. Throws on failure, so that the calling dialog can show the error.
 */
export async function commitFirewallChange(
  { confirmOnNode: onTrial }: Pick<FirewallTarget, 'confirmOnNode'>,
  call: Promise<unknown>,
): Promise<void> {
  try {
    await call;
    if (onTrial !== undefined)
      await retryOnNewConnection((signal) => api.call(nodeFirewall.keep, { node: onTrial }, { signal }));
  } catch (error) {
    // After a conflict, the next attempt needs the current digest.
    // Do not await the refresh, so that the dialog shows the error immediately. After the rules are reverted,
    // the browser may need another 30 seconds to reconnect.
    void refreshFirewall();
    throw error;
  }
  await refreshFirewall();
}
