/**
 * Reading and changing the firewall of a guest, a node or the datacenter: after each change all that is shown of it is
 * asked again.
 */

import type { ResultOf } from '@ryokan/api/method.ts';
import {
  clusterFirewall,
  containerFirewall,
  guestFirewall,
  nodeFirewall,
} from '@ryokan/api/methods/firewall/firewall.ts';
import type { GuestRef } from '../../../api/guest-kinds.ts';
import { overNewConnection } from '../../../api/new-connection.ts';
import { invalidate } from '../../../api/query.ts';
import { run } from '../../../api/run.ts';
import { api } from '../../../api/session.ts';
import { translate } from '../../../i18n/index.ts';

export type Rule = ResultOf<typeof guestFirewall.rules.list>[number];
export type Alias = ResultOf<typeof guestFirewall.aliases.list>[number];
export type IpSet = ResultOf<typeof guestFirewall.ipset.list>[number];
export type SetMember = ResultOf<typeof guestFirewall.ipset.members>[number];
export type Options = ResultOf<typeof guestFirewall.options.get>;

/** The owner of the firewall. */
export interface Target {
  readonly level: 'guest' | 'node' | 'datacenter' | 'group';
  /** Only of a guest's. */
  readonly guest?: GuestRef;
  /** Operations of its level; those of all levels have the same parameters, besides the ones in `path`. */
  readonly calls: typeof guestFirewall;
  /** What the paths of the operations name. */
  readonly path: { readonly node: string; readonly vmid: number };
  /** Whether the user may change it. */
  readonly mayChange: boolean;
  /** The node whose own traffic it filters: changes are on trial there until they are confirmed. */
  readonly onTrial?: string;
}

export function firewallOf(guest: GuestRef, mayChange: boolean): Target {
  const { type, node, vmid } = guest;
  const calls = type === 'lxc' ? containerFirewall : guestFirewall;
  return { level: 'guest', guest, calls, path: { node, vmid }, mayChange };
}

/** The other levels lack some operations, which their pages do not use. */
const target = (
  level: Target['level'],
  calls: unknown,
  path: { readonly node?: string; readonly group?: string },
  mayChange: boolean,
): Target => ({
  level,
  calls: calls as Target['calls'],
  path: path as Target['path'],
  mayChange,
  // The datacenter's rules are tried on the node that this page comes from.
  onTrial: path.node ?? 'localhost',
});

export const datacenterFirewall = (mayChange: boolean): Target =>
  target('datacenter', clusterFirewall, {}, mayChange);
export const firewallOfNode = (node: string, mayChange: boolean): Target =>
  target('node', nodeFirewall, { node }, mayChange);
export const firewallOfGroup = (group: string, mayChange: boolean): Target =>
  target('group', { rules: clusterFirewall.groups.rules }, { group }, mayChange);

const shown = [
  ...[guestFirewall, containerFirewall, clusterFirewall].flatMap((calls) => [
    calls.rules.list,
    calls.aliases.list,
    calls.ipset.list,
    calls.ipset.members,
    calls.options.get,
  ]),
  ...[guestFirewall.status, containerFirewall.status, nodeFirewall.rules.list, nodeFirewall.options.get],
  ...[clusterFirewall.groups.list, clusterFirewall.groups.rules.list],
];

/** The node gathers changes for a moment before it loads them; only then does the status tell of them (ms). */
const settleTime = 400;

/** Asks anew. */
export async function refresh(): Promise<void> {
  await invalidate(...shown);
  setTimeout(() => void invalidate(guestFirewall.status, containerFirewall.status), settleTime);
}

/** A change without a dialog: a failure becomes a message. */
export function change(target: Target, call: () => Promise<unknown>): void {
  void run(translate('firewall.changeFailed'), () => changed(target, call())).then(refresh);
}

/** A change made in a dialog, which shows the failure. */
export async function changed({ onTrial }: Pick<Target, 'onTrial'>, call: Promise<unknown>): Promise<void> {
  await call;
  try {
    if (onTrial !== undefined)
      await overNewConnection((signal) => api.call(nodeFirewall.keep, { node: onTrial }, { signal }));
  } catch (error) {
    // The dialog says at once why it failed: after the rules are reverted, the browser may need another half a minute to get through.
    void refresh();
    throw error;
  }
  await refresh();
}
