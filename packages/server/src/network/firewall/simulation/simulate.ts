/** Follows a simulated connection through the outbound chain of its source and the inbound chain of its destination. */
import { networkInterfaces } from 'node:os';
import { ParameterError } from '@ryokan/api/errors.ts';
import { contains, formatIp, parseIp, parseRange } from '@ryokan/api/ip-address.ts';
import type { ParamsOf, ResultOf } from '@ryokan/api/method.ts';
import type { firewallLocalNetwork, firewallSimulate } from '@ryokan/api/methods/firewall/diagnostics.ts';
import { msg } from '@ryokan/api/text.ts';
import { withAllocatedAddresses, withSdnSets } from '../../sdn/ipam/ip-sets.ts';
import { isEnabled } from '../compile-chain.ts';
import { type FirewallNetDevice, netDeviceStatements } from '../compile-guest.ts';
import { hostChains, isNodeEnabled } from '../compile-host.ts';
import { entries } from '../document.ts';
import {
  clusterFirewall,
  guestFirewall,
  localNetworkAlias,
  nodeFirewall,
  readDocument,
  withLocalNetwork,
} from '../documents.ts';
import { firewallState } from '../guard.ts';
import { type FirewallHost, type NodeFacts, nodeFacts } from '../node-facts.ts';
import { evaluateChain } from './evaluate.ts';

/** One end of a connection. */
export interface Zone {
  readonly name: string;
  readonly bridge?: string | undefined;
  readonly addresses?: readonly string[];
  /** Set for a network device with `firewall=1`. */
  readonly guest?: { readonly vmid: number; readonly device: FirewallNetDevice };
}

/** Returns the node's addresses in its local networks, IPv4 first. */
function localAddresses({ localNetworks }: NodeFacts) {
  const all = Object.entries(networkInterfaces()).flatMap(([iface, list = []]) =>
    list.map(({ address }) => ({ iface, address, ip: parseIp(address) })),
  );
  return localNetworks
    .flatMap((text) => parseRange(text) ?? [])
    .flatMap((range) => all.filter(({ ip }) => ip && contains(range, ip)));
}

export async function describeLocalNetwork(
  host: FirewallHost,
): Promise<ResultOf<typeof firewallLocalNetwork>> {
  const facts = await nodeFacts(host);
  const alias = entries(readDocument(host.store, clusterFirewall), 'aliases').find(
    ({ name }) => name.toLowerCase() === localNetworkAlias,
  );
  return {
    node: host.settings.node,
    address: localAddresses(facts)[0]?.address ?? '127.0.0.1',
    detected: [...facts.localNetworks],
    ...(alias ? { alias: alias.cidr } : {}),
    peers: (facts.peers ?? []).map(({ address }) => address),
  };
}

export async function simulateConnection(
  host: FirewallHost,
  from: Zone,
  to: Zone,
  { protocol = 'tcp', source, dest, sport = 1234, dport = 1234 }: ParamsOf<typeof firewallSimulate>,
): Promise<ResultOf<typeof firewallSimulate>> {
  const facts = await nodeFacts(host);
  const own = localAddresses(facts);
  const isIpv6 = (source ?? dest ?? '').includes(':');
  const addressOf = ({ name, addresses = [] }: Zone) =>
    (name === 'host' ? own.map(({ address }) => address) : addresses).find(
      (address) => address.includes(':') === isIpv6,
    ) ?? (isIpv6 ? '2001:db8:ffff::1' : '198.51.100.1');
  const [saddr, daddr] = [parseIp(source ?? addressOf(from)), parseIp(dest ?? addressOf(to))];
  if (!saddr || !daddr || saddr.family !== daddr.family)
    throw new ParameterError({
      dest: msg`[firewall.simulatedFamilies] the source and destination must both be IPv4 or both be IPv6 addresses`,
    });
  const iface = from.name === to.name ? 'lo' : (from.bridge ?? to.bridge ?? own[0]?.iface ?? '');
  const packet = { protocol, saddr, daddr, sport, dport, iface };
  const evaluate = (zone: Zone, direction: 'in' | 'out') => {
    const [statements = [], otherChains] = chainOf(host, facts, zone, direction);
    return evaluateChain(statements, packet, otherChains);
  };
  const sent = evaluate(from, 'out');
  const received = sent.action === 'ACCEPT' ? evaluate(to, 'in') : undefined;
  return {
    packet: {
      from: from.name,
      to: to.name,
      proto: protocol,
      source: formatIp(saddr),
      dest: formatIp(daddr),
      dport: String(dport),
      sport: String(sport),
    },
    action: (received ?? sent).action,
    trace: [
      `${from.name} out: ${sent.statement}`,
      ...(received ? [`${to.name} in: ${received.statement}`] : []),
    ],
  };
}

function chainOf(
  { store, settings, paths }: FirewallHost,
  facts: NodeFacts,
  { name, guest }: Zone,
  direction: 'in' | 'out',
): [statements?: string[], otherChains?: Record<string, string[]>] {
  const cluster = withLocalNetwork(readDocument(store, clusterFirewall), facts.localNetworks);
  const input = { cluster: withSdnSets(store, cluster), logGroup: 0 };
  const path = guest ? guestFirewall(guest.vmid) : nodeFirewall(settings.node);
  const document = readDocument(store, path);
  if (name === 'host' && isNodeEnabled(cluster, document)) {
    const chains = hostChains(input, { ...facts, path, document });
    return [chains[`host-${direction}`] ?? [], chains];
  }
  if (!guest || !isEnabled(cluster) || !isEnabled(document)) return [];
  const features = firewallState(paths).features ?? ({ tracking: 'bridge', reject: true } as const);
  return [
    netDeviceStatements(
      { ...input, ...features },
      { vmid: guest.vmid, document, netDevices: [guest.device] },
      withAllocatedAddresses(store, guest.vmid, guest.device),
      direction,
    ),
  ];
}
