/** Health checks for guest networking and the firewall. */
import { readdirSync } from 'node:fs';
import { nodeNatBridge } from '@ryokan/api/methods/node/nodes.ts';
import { msg } from '@ryokan/api/text.ts';
import { type Finding, finding, type HealthCheck } from '../host/health-check.ts';
import { isBridge } from './bridge.ts';
import { type FirewallHost, type FirewallState, firewallState } from './firewall/guard.ts';
import type { FirewallWatch } from './firewall/watch.ts';

export const bridgeCheck: HealthCheck = {
  id: 'bridge',
  run() {
    if (readdirSync('/sys/class/net').some(isBridge)) return [];
    const text = msg(
      'node.noBridge',
    )`There is no bridge for guests. A NAT bridge gives them a private network without changing the network of the host.`;
    return [{ ...finding('no-bridge', 'info', text), action: nodeNatBridge.id }];
  },
};

export const firewallCheck = (paths: FirewallHost['paths'], watch: FirewallWatch): HealthCheck => ({
  id: 'firewall',
  async run() {
    // Scripts run `pve-firewall restart` directly after an edit, and must not get the result of the previous rules.
    await watch.settle();
    return firewallWarnings(firewallState(paths));
  },
});

function firewallWarnings({ failure, problems, log }: FirewallState): Finding[] {
  const texts =
    failure === undefined
      ? problems.map(
          ({ text }) => msg('firewall.skipped')`Firewall: skipped, all other rules are in effect: ${text}`,
        )
      : [msg('firewall.problem')`Firewall: ${failure}`];
  return [
    ...texts.map((text, i) => finding(`firewall-${i}`, 'danger', text)),
    ...(log === undefined
      ? []
      : [finding('firewall-log', 'warning', msg('firewall.problem')`Firewall: ${log}`)]),
  ];
}
