/**
 * The node's own chains: what comes in for it, what it sends, what it routes. Pure.
 *
 * Nobody is to lock himself out: known connections go on, and the ways of administration (API, SSH, consoles) are open
 * to the networks around the node and to the IP set `management`, unless a rule that stands above says otherwise.
 */
import { msg } from '@ryokan/api/text.ts';
import { clientPort, peerPort } from '../../cluster/members-document.ts';
import { type AddressRange, effectiveRanges, type Family, parseAddress } from './address.ts';
import {
  type ChainInput,
  type ChainPlace,
  isEnabled,
  isOn,
  optionsOf,
  policyStatements,
  ruleStatements,
} from './compile-chain.ts';
import { addressMatch, blacklisted, braces, type Direction, type Names, setRanges } from './compile-rule.ts';
import { helperChains, namedHelpers } from './connection-helpers.ts';
import { entries, type FirewallDocument, sections } from './document.ts';
import { smurfs, synFlood, tcpFlags } from './host-protection.ts';
import type { Verdict } from './rule.ts';

export interface FirewallNode {
  /** Path of its document, for errors. */
  readonly path: string;
  readonly document: FirewallDocument;
  readonly apiPort: number;
  /** Networks that the node is in itself: `192.0.2.0/24`. */
  readonly localNetworks: readonly string[];
  /** Bridges: what passes within one is no routing. */
  readonly bridges: readonly string[];
  /** The bridge on which the node serves DHCP and DNS. */
  readonly natBridge?: string | undefined;
  /** The other members of the cluster, with the port of their API. */
  readonly peers?: readonly Peer[];
  /** The network that the datacenter has for migrations: `192.0.2.0/24`. */
  readonly migrationNetwork?: string | undefined;
  /** Those of the helpers in its options that the kernel has. */
  readonly helpers?: readonly string[];
}

export interface Peer {
  readonly address: string;
  readonly port: number;
}

/** Do rules of the node itself hold? On with the datacenter's switch unless the node's own is off. */
export function isNodeEnabled(cluster: FirewallDocument, node: FirewallDocument): boolean {
  return isEnabled(cluster) && isOn(optionsOf(node).enable, true);
}

/** As in Proxmox VE; migration/qemu/channel.ts listens there. */
const migrationPorts = '60000-60050';

/** Ports of administration: the API, SSH, SPICE, VNC and migration. */
export const managementPorts = (apiPort: number): string[] => [
  ...new Set([String(apiPort), '22', '3128', '5900-5999', migrationPorts]),
];

/** The alias `local_network`, else the networks around the node. */
function localRanges(
  cluster: FirewallDocument,
  node: Pick<FirewallNode, 'localNetworks'>,
  family: Family,
): AddressRange[] {
  const alias = entries(cluster, 'aliases').find((one) => one.name.toLowerCase() === 'local_network');
  const local = (alias ? [alias.cidr] : node.localNetworks).flatMap((text) => {
    const range = parseAddress(text);
    return range ? [{ range, nomatch: false }] : [];
  });
  return effectiveRanges(local, family);
}

/** Sources of administrators: the local networks and the IP set `management`. */
export function managementRanges(
  cluster: FirewallDocument,
  node: Pick<FirewallNode, 'localNetworks'>,
  family: Family,
  report?: ChainInput['report'],
): AddressRange[] {
  const listed =
    sections(cluster, 'ipset', 'management').length === 0
      ? []
      : setRanges({ dc: cluster, report }, 'dc', 'management', family);
  const all = [...localRanges(cluster, node, family), ...listed];
  return effectiveRanges(
    all.map((range) => ({ range, nomatch: false })),
    family,
  );
}

/** The chains by name, each with its hook and statements. */
export function hostChains(input: ChainInput, node: FirewallNode): Record<string, string[]> {
  const { helpers = [] } = node;
  for (const name of namedHelpers(optionsOf(node.document)).filter((one) => !helpers.includes(one)))
    input.report?.(
      msg(
        'firewall.noHelper',
      )`${node.path}: the kernel of this node has no connection tracking helper for ${name}`,
    );
  return {
    ...helperChains(helpers),
    'host-in': ['type filter hook input priority 0; policy accept;', ...inbound(input, node)],
    'host-out': ['type filter hook output priority 0; policy accept;', ...outbound(input, node)],
    'host-forward': ['type filter hook forward priority 0; policy accept;', ...routed(input, node)],
  };
}

function inbound(input: ChainInput, node: FirewallNode): string[] {
  const options = optionsOf(node.document);
  const place = placeOf('in');
  return [
    'iifname "lo" accept',
    knownConnections(options),
    olderConnections,
    ...neighbours(options),
    ...clusterTraffic(node, 'in'),
    ...blacklisted(input),
    ...smurfs(input, place, options),
    ...tcpFlags(input, place, options),
    ...synFlood(options),
    'meta l4proto 2 accept',
    ...natServers(node, 'in'),
    ...rules(input, node, place),
    ...([4, 6] as const).flatMap((family) => {
      const match = addressMatch('saddr', managementRanges(input.cluster, node, family, input.report));
      return match === undefined
        ? []
        : [`${match} tcp dport ${braces(managementPorts(node.apiPort))} accept`];
    }),
    ...policy(input, place, options, 'DROP'),
  ];
}

function outbound(input: ChainInput, node: FirewallNode): string[] {
  const options = optionsOf(node.document);
  const place = placeOf('out');
  return [
    'oifname "lo" accept',
    knownConnections(options),
    olderConnections,
    ...neighbours(options),
    ...clusterTraffic(node, 'out'),
    'meta l4proto 2 accept',
    ...natServers(node, 'out'),
    ...rules(input, node, place),
    // Whatever the policy, the node reaches the API, SSH and consoles in its own networks: its peers' as well as its
    // own.
    ...([4, 6] as const).flatMap((family) => {
      const match = addressMatch('daddr', localRanges(input.cluster, node, family));
      return match === undefined
        ? []
        : [`${match} tcp dport ${braces(managementPorts(node.apiPort))} accept`];
    }),
    ...policy(input, place, options, 'ACCEPT'),
  ];
}

function routed(input: ChainInput, node: FirewallNode): string[] {
  const options = optionsOf(node.document);
  const place = placeOf('forward');
  return [
    // With br_netfilter packets within a bridge come along here too; guests' own chains decide about those.
    ...node.bridges.map((bridge) => `iifname "${bridge}" oifname "${bridge}" accept`),
    knownConnections(options),
    ...rules(input, node, place),
    ...policy(input, place, options, 'ACCEPT'),
  ];
}

const placeOf = (direction: Direction): ChainPlace => ({
  direction,
  name: `host-${direction}`,
  vmid: 0,
  refuse: direction === 'forward' ? 'drop' : 'jump refuse',
  interfaceMatch: (iface) => `${direction === 'out' ? 'oifname' : 'iifname'} "${iface}"`,
});

const namesOf = ({ cluster, report }: ChainInput): Names => ({ dc: cluster, report });

/** The node's own rules first, so that they can make exceptions from the datacenter's. */
const rules = (input: ChainInput, node: FirewallNode, place: ChainPlace): string[] => [
  ...ruleStatements(input, place, node.document, namesOf(input), node.path),
  ...ruleStatements(input, place, input.cluster, namesOf(input), 'firewall/cluster.fw'),
];

function policy(
  input: ChainInput,
  place: ChainPlace,
  options: Record<string, string>,
  fallback: Verdict,
): string[] {
  const configured = optionsOf(input.cluster)[`policy_${place.direction}`];
  const log = options[`log_level_${place.direction}`];
  return policyStatements(input, place, { configured, fallback, log }, 'firewall/cluster.fw');
}

const knownConnections = (options: Record<string, string>): string =>
  `ct state vmap { established : accept, related : accept${isOn(options.nf_conntrack_allow_invalid, false) ? '' : ', invalid : drop'} }`;

/**
 * The kernel does not know connections from before the first rule that asks for their state. Their next packet counts as new, and one that
 * comes in for a connection that the node has opened would be dropped until the node sends something: a node that only listens to etcd
 * would learn of no change.
 */
const olderConnections = 'ct state new tcp flags & (fin | syn | rst | ack) == ack accept';

/** On unless switched off. */
const neighbours = (options: Record<string, string>): string[] =>
  isOn(options.ndp, true)
    ? [
        'icmpv6 type { nd-router-solicit, nd-router-advert, nd-neighbor-solicit, nd-neighbor-advert } accept',
        // Without these reports a switch that listens to them stops delivering neighbour solicitations.
        'icmpv6 type { mld-listener-query, mld-listener-report, mld2-listener-report } accept',
      ]
    : [];

/** No rule takes a node out of its cluster: the others reach its API and etcd and send it guests, and it does so with them. */
function clusterTraffic(node: FirewallNode, direction: 'in' | 'out'): string[] {
  const { peers = [], apiPort, migrationNetwork } = node;
  const field = direction === 'in' ? 'saddr' : 'daddr';
  const migration = parseAddress(migrationNetwork ?? '');
  const fromMigration = migration && addressMatch(field, [migration]);
  const toPeers = ([4, 6] as const).flatMap((family) => {
    const here = peers.filter(({ address }) => parseAddress(address)?.family === family);
    const ranges = here.flatMap(({ address }) => parseAddress(address) ?? []);
    const match = addressMatch(field, ranges);
    if (here.length === 0 || match === undefined) return [];
    const apiPorts = direction === 'in' ? [apiPort] : here.map(({ port }) => port).filter((port) => port > 0);
    const ports = [...new Set([...apiPorts, clientPort, peerPort])].map(String);
    return [`${match} tcp dport ${braces([...ports, migrationPorts])} accept`];
  });
  return [...toPeers, ...(fromMigration ? [`${fromMigration} tcp dport ${migrationPorts} accept`] : [])];
}

/** Guests on the NAT bridge have their addresses and names from the node. */
function natServers({ natBridge }: FirewallNode, direction: 'in' | 'out'): string[] {
  if (natBridge === undefined) return [];
  return direction === 'in'
    ? [`iifname "${natBridge}" udp dport { 53, 67 } accept`, `iifname "${natBridge}" tcp dport 53 accept`]
    : [`oifname "${natBridge}" udp sport 67 udp dport 68 accept`];
}
