/**
 * Checks whether the node's rules would lock out the administrator who is changing them. The check runs
 * before the change is stored, because a remote administrator who is locked out cannot undo the change.
 */
import { RyokanError } from '@ryokan/api/errors.ts';
import { contains, type IpAddress, type IpRange, isLoopback, parsePeerIp } from '@ryokan/api/ip-address.ts';
import { msg } from '@ryokan/api/text.ts';
import { isOn, optionsOf } from './compile-chain.ts';
import {
  acceptedSources,
  type FirewallNode,
  isNodeEnabled,
  managementRanges,
  nodeRules,
} from './compile-host.ts';
import { addressRanges, setRanges } from './compile-rule.ts';
import { type FirewallDocument, sections, validEntries } from './document.ts';
import { withLocalNetwork } from './documents.ts';
import { findMacro } from './macros.ts';
import { protocolNumber } from './names.ts';
import { parsePorts, type Rule } from './rule.ts';

const tcp = 6;
const icmpv6 = 58;

/**
 * Throws RyokanError 'state' if the API would become unreachable from `remote`. Local callers (`local` or
 * loopback) always pass, so the command line can make any change.
 */
export function assertNoLockout(cluster: FirewallDocument, node: FirewallNode, remote: string): void {
  const source = parsePeerIp(remote);
  if (!source || isLoopback(source)) return;
  if (source.family === 6 && isNodeEnabled(cluster, node.document) && !allowsNeighborDiscovery(cluster, node))
    throw new RyokanError(
      'state',
      msg`[firewall.lockOutNdp] this change would lock you out: without NDP, the node cannot be reached from ${remote} over IPv6. Allow the macro NeighborDiscovery first, or make the change on the command line of the node`,
      { context: { remote } },
    );
  if (admits(cluster, node, source)) return;
  throw new RyokanError(
    'state',
    msg`[firewall.lockOut] this change would lock you out: the node would refuse connections from ${remote} to port ${node.apiPort}. Add your network to the IP set 'management' first, or make the change on the command line of the node`,
    { context: { remote, port: node.apiPort } },
  );
}

/**
 * Returns true if the rules allow neighbor discovery. If they block it, new connections still work for a few
 * seconds until the neighbor cache expires. That delay would hide the lockout.
 */
function allowsNeighborDiscovery(cluster: FirewallDocument, node: FirewallNode): boolean {
  if (isOn(optionsOf(node.document).ndp, true) || optionsOf(cluster).policy_in === 'ACCEPT') return true;
  return [...validEntries(node.document, 'rules'), ...validEntries(cluster, 'rules')].some(
    ({ enable, type, action, macro, proto }) =>
      enable &&
      type === 'in' &&
      action === 'ACCEPT' &&
      (macro === 'NeighborDiscovery' ||
        (macro === undefined && (proto === undefined || protocolNumber(proto) === icmpv6))),
  );
}

/**
 * Returns true if `source` can reach the API. Evaluates the rules in the same order as the node's input
 * chain.
 */
function admits(cluster: FirewallDocument, node: FirewallNode, source: IpAddress): boolean {
  if (!isNodeEnabled(cluster, node.document)) return true;
  if (sections(cluster, 'ipset', 'blacklist').length > 0) {
    const bad = setRanges({ dc: cluster }, 'dc', 'blacklist', source.family);
    if (anyContains(bad, source)) return false;
  }
  const rules = nodeRules(
    { cluster: { ...cluster, ...withLocalNetwork(cluster, node.localNetworks) } },
    node,
  );
  const isManagement = anyContains(managementRanges(cluster, node, source.family), source);
  const isSpared = isManagement || anyContains(acceptedSources(rules, source.family), source);
  for (const { rule, names, fallback } of rules) {
    if (
      rule.type !== 'in' ||
      (fallback && isSpared) ||
      !matchesConnection(names.dc, rule, node.apiPort, source)
    )
      continue;
    if (rule.action !== 'ACCEPT') return false;
    // The connection's interface, destination address and source port are unknown here. To be safe, assume that
    // a condition on these fields matches in a blocking rule and does not match in an ACCEPT rule.
    if (rule.iface === undefined && rule.dest === undefined && rule.sport === undefined) return true;
  }
  return isManagement || optionsOf(cluster).policy_in === 'ACCEPT';
}

function matchesConnection(cluster: FirewallDocument, rule: Rule, port: number, source: IpAddress): boolean {
  const parts = rule.macro === undefined ? [rule] : (findMacro(rule.macro)?.parts ?? []);
  const hit = parts.some(
    ({ proto, dport }) =>
      (proto === undefined || protocolNumber(proto) === tcp) && (dport === undefined || covers(dport, port)),
  );
  if (!hit) return false;
  return (
    rule.source === undefined ||
    anyContains(addressRanges({ dc: cluster }, rule.source, source.family), source)
  );
}

const covers = (ports: string, port: number): boolean =>
  parsePorts(ports).some((range) => {
    const [from = '', to = from] = range.split('-');
    return Number(from) <= port && port <= Number(to);
  });

const anyContains = (ranges: readonly IpRange[], address: IpAddress): boolean =>
  ranges.some((range) => contains(range, address));
