/**
 * Reports whether a guest's firewall rules are in effect: the enable flags, the filtered network devices,
 * config problems and kernel limitations.
 */

import type { ResultOf } from '@ryokan/api/method.ts';
import type { guestFirewall as methods } from '@ryokan/api/methods/firewall/firewall.ts';
import { type AnyText, msg, withTexts } from '@ryokan/api/text.ts';
import { isEnabled } from './compile-chain.ts';
import { clusterFirewall, guestFirewall, readDocument } from './documents.ts';
import { type FirewallState, firewallState, guardedNetDevices } from './guard.ts';
import type { FirewallHost } from './node-facts.ts';
import { datacenterNames } from './references/follow.ts';
import { lineProblems, resolveRules } from './references/resolve.ts';

export function guestFirewallStatus(
  { store, paths }: FirewallHost,
  vmid: number,
): ResultOf<typeof methods.status> {
  const own = readDocument(store, guestFirewall(vmid));
  const state = firewallState(paths);
  const found = [
    ...(state.failure === undefined ? [] : [state.failure]),
    ...state.problems
      .filter((problem) => problem.vmid === vmid || problem.vmid === 0)
      .map(({ text }) => text),
    // Also check the config directly. The compiler reports no problems for a guest that is stopped or has its
    // firewall disabled, because it skips that guest's rules.
    ...lineProblems(guestFirewall(vmid), own),
  ];
  const dc = datacenterNames(store, readDocument(store, clusterFirewall));
  resolveRules(own, { dc, guest: own, report: (problem) => found.push(problem) }, guestFirewall(vmid));
  return {
    datacenter: isEnabled(readDocument(store, clusterFirewall)) ? 1 : 0,
    guest: isEnabled(own) ? 1 : 0,
    cards: guardedNetDevices(paths, vmid).map(({ key }) => key),
    ...withTexts({ problems: unique(found), notes: notesOf(state) }),
  };
}

const unique = (texts: readonly AnyText[]): AnyText[] => [
  ...new Map(texts.map((text) => [String(text), text])).values(),
];

function notesOf({ features, log }: FirewallState): AnyText[] {
  return [
    ...(features?.reject === false
      ? [
          msg`[firewall.noReject] REJECT acts as DROP: the kernel of this node does not have nft_reject_bridge`,
        ]
      : features
        ? [
            msg`[firewall.rejectOutboundOnly] REJECT acts as DROP for inbound packets: on a bridge, the kernel can only reject packets that a guest sends`,
          ]
        : []),
    ...(log === undefined ? [] : [log]),
  ];
}
