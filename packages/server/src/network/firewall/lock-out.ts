/**
 * Checks whether the node's rules would lock out the administrator who is changing them. The check runs
 * before the change is stored, because a remote administrator who is locked out cannot undo the change.
 */
import { RyokanError } from '@ryokan/api/errors.ts';
import { contains, type IpAddress, type IpRange, isLoopback, parsePeerIp } from '@ryokan/api/ip-address.ts';
import { msg } from '@ryokan/api/text.ts';
import { isOn, optionsOf } from './compile-chain.ts';
import { type FirewallNode, isNodeEnabled, managementRanges } from './compile-host.ts';
import { addressRanges, setRanges } from './compile-rule.ts';
import { type FirewallDocument, sections, validEntries } from './document.ts';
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
  for (const rule of [...validEntries(node.document, 'rules'), ...validEntries(cluster, 'rules')]) {
    const verdict = verdictOf(cluster, rule, node.apiPort, source);
    if (verdict !== undefined) return verdict;
  }
  if (anyContains(managementRanges(cluster, node, source.family), source)) return true;
  return optionsOf(cluster).policy_in === 'ACCEPT';
}

/**
 * Returns true if the rule accepts the connection, false if it blocks it, or undefined if it does not apply.
 */
function verdictOf(
  cluster: FirewallDocument,
  rule: Rule,
  port: number,
  source: IpAddress,
): boolean | undefined {
  if (!rule.enable) return undefined;
  if (rule.type === 'group') {
    for (const inner of validEntries(cluster, 'group', rule.action)) {
      const verdict = verdictOf(cluster, { ...inner, iface: rule.iface }, port, source);
      if (verdict !== undefined) return verdict;
    }
    return undefined;
  }
  if (rule.type !== 'in' || !matches(cluster, rule, port, source)) return undefined;
  // The connection's interface, destination address and source port are unknown here. To be safe, assume that
  // a condition on these fields matches in a blocking rule and does not match in an ACCEPT rule.
  const unsure = rule.iface !== undefined || rule.dest !== undefined || rule.sport !== undefined;
  if (rule.action === 'ACCEPT') return unsure ? undefined : true;
  return false;
}

/**
 * Returns true if the rule matches. An invalid rule, such as one with an unknown alias, never matches because
 * the compiler skips it.
 */
function matches(cluster: FirewallDocument, rule: Rule, port: number, source: IpAddress): boolean {
  try {
    return matchesConnection(cluster, rule, port, source);
  } catch {
    return false;
  }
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
