/** Health checks for guest networking and the firewall. */
import { readdirSync } from 'node:fs';
import { nodeNatBridge } from '@ryokan/api/methods/node/nodes.ts';
import { msg } from '@ryokan/api/text.ts';
import { type Finding, finding, type HealthCheck, textNumber } from '../host/health-check.ts';
import { isBridge } from './bridge.ts';
import { type FirewallState, firewallState } from './firewall/guard.ts';
import type { FirewallHost } from './firewall/node-facts.ts';
import { isFailsClosedText } from './firewall/references/resolve.ts';
import type { FirewallWatch } from './firewall/watch.ts';

export const bridgeCheck: HealthCheck = {
  id: 'bridge',
  run() {
    if (readdirSync('/sys/class/net').some(isBridge)) return [];
    const text = msg`[node.noBridge] There is no bridge for guests. A NAT bridge gives them a private network without changing the network of the host.`;
    const remedy = msg`[health.bridgeRemedy] Add a bridge to the network of the node, or run 'ryokan nat-bridge create'.`;
    return [{ ...finding('no-bridge', 'info', text, { remedy }), action: nodeNatBridge.id }];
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
      ? problems.map(({ text }) =>
          isFailsClosedText(text)
            ? msg`[firewall.problem] Firewall: ${text}`
            : msg`[firewall.skipped] Firewall: skipped, all other rules are in effect: ${text}`,
        )
      : [msg`[firewall.problem] Firewall: ${failure}`];
  const remedy = msg`[health.firewallRemedy] Remove the cause, then check the rules with 'pve-firewall compile'.`;
  const isShared = failure === undefined;
  return [
    // `pve-firewall` recognizes these findings by the form of their ID.
    ...texts.map((text) => finding(`firewall-${textNumber(text)}`, 'danger', text, { remedy, isShared })),
    ...(log === undefined
      ? []
      : [finding('firewall-log', 'warning', msg`[firewall.problem] Firewall: ${log}`, { remedy })]),
  ];
}
