/**
 * Pure functions that compile the node's input, output and forward chains.
 *
 * To prevent lockouts, established connections are always accepted. The management ports (API, SSH, consoles)
 * are open to the node's local networks and the `management` IP set, unless an earlier rule blocks them.
 */

import { type IpRange, parseRange } from '@ryokan/api/ip-address.ts';
import type { IpFamily } from '@ryokan/api/ip-syntax.ts';
import { msg } from '@ryokan/api/text.ts';
import { pingPort } from '../../cluster/fencing/keys.ts';
import { clientPort, peerPort } from '../../cluster/members-document.ts';
import { migrationPorts } from '../../host/net/ports.ts';
import { ownTrafficMark } from '../nft-tables.ts';
import type { NodePlan } from '../sdn/compiler/plan.ts';
import { allowedMark, clearAllowedMark, firewallOpenings, serverOpenings } from '../sdn/compiler/ruleset.ts';
import { effectiveRanges } from './address.ts';
import { cephPorts } from './ceph-peers.ts';
import {
  type ChainContext,
  type ChainInput,
  isEnabled,
  isOn,
  optionsOf,
  policyStatements,
  ruleStatements,
} from './compile-chain.ts';
import {
  addressMatch,
  addressRanges,
  blacklistStatements,
  type Direction,
  nftSet,
  setRanges,
} from './compile-rule.ts';
import { helperChains, namedHelpers } from './conntrack/connection-helpers.ts';
import { openConnectionRules } from './conntrack/open-connections.ts';
import { entries, type FirewallDocument, sections } from './document.ts';
import { smurfs, synFlood, tcpFlags } from './host-protection.ts';
import { blacklistFallback, type ResolvedRule, resolveRules } from './references/resolve.ts';
import type { Verdict } from './rule.ts';

export interface FirewallNode {
  /** Path of the node's firewall config, used in error messages. */
  readonly path: string;
  readonly document: FirewallDocument;
  readonly apiPort: number;
  /** Networks that the node is attached to, such as `192.0.2.0/24`. */
  readonly localNetworks: readonly string[];
  /** Names of the node's bridges. Traffic within one bridge does not count as forwarded. */
  readonly bridges: readonly string[];
  /** The bridge on which the node serves DHCP and DNS. */
  readonly natBridge?: string | undefined;
  /** The SDN plans that are in effect or on trial. */
  readonly sdn?: NodePlan | undefined;
  /** The other cluster members and their API ports. */
  readonly peers?: readonly Peer[];
  /** The datacenter's migration network, such as `192.0.2.0/24`. */
  readonly migrationNetwork?: string | undefined;
  /** The addresses that may use the daemons of the managed Ceph cluster. */
  readonly cephPeers?: readonly IpRange[];
  /** Conntrack helpers from the node's options that the kernel supports. */
  readonly helpers?: readonly string[];
}

export interface Peer {
  readonly address: string;
  readonly port: number;
}

/**
 * Returns true if the node's firewall is active. It follows the datacenter's `enable` option unless the node
 * disables it.
 */
export function isNodeEnabled(cluster: FirewallDocument, node: FirewallDocument): boolean {
  return isEnabled(cluster) && isOn(optionsOf(node).enable, true);
}

const migrationRange = `${migrationPorts.first}-${migrationPorts.last}`;

/** Returns the management ports for the API, SSH, SPICE, VNC and migration. */
export const managementPorts = (apiPort: number): string[] => [
  ...new Set([String(apiPort), '22', '3128', '5900-5999', migrationRange]),
];

/** Returns the ranges of the `local_network` alias if it is defined, otherwise the node's local networks. */
function localRanges(
  cluster: FirewallDocument,
  node: Pick<FirewallNode, 'localNetworks'>,
  family: IpFamily,
): IpRange[] {
  const alias = entries(cluster, 'aliases').find((entry) => entry.name.toLowerCase() === 'local_network');
  const local = (alias ? [alias.cidr] : node.localNetworks).flatMap((text) => {
    const range = parseRange(text);
    return range ? [{ range, nomatch: false }] : [];
  });
  return effectiveRanges(local, family);
}

/**
 * Returns the source ranges that get management access, which are the local networks and the `management` IP
 * set.
 */
export function managementRanges(
  cluster: FirewallDocument,
  node: Pick<FirewallNode, 'localNetworks'>,
  family: IpFamily,
  report?: ChainInput['report'],
): IpRange[] {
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

/** Returns the node's chains by name, each with its hook and statements. */
export function hostChains(input: ChainInput, node: FirewallNode): Record<string, string[]> {
  const { helpers = [] } = node;
  for (const name of namedHelpers(optionsOf(node.document)).filter((helper) => !helpers.includes(helper)))
    input.report?.(
      msg`[firewall.noHelper] ${node.path}: the kernel of this node has no connection tracking helper for ${name}`,
    );
  return {
    ...helperChains(helpers),
    ...fallbackChains(input, node),
    'host-in': ['type filter hook input priority 0; policy accept;', ...inbound(input, node)],
    'host-out': ['type filter hook output priority 0; policy accept;', ...outbound(input, node)],
    // After iptables, so that foreign-filters/probe.ts can tell which of the two has dropped a packet.
    'host-forward': ['type filter hook forward priority 2; policy accept;', ...routed(input, node)],
  };
}

function inbound(input: ChainInput, node: FirewallNode): string[] {
  const options = optionsOf(node.document);
  const chain = chainContext('in');
  return [
    'iifname "lo" accept',
    establishedConnections(options),
    ...openConnectionRules('in'),
    ...neighborDiscovery(options),
    ...clusterTraffic(node, 'in'),
    ...cephTraffic(node, 'in'),
    ...(node.sdn ? firewallOpenings(node.sdn, 'in') : []),
    ...blacklistStatements(input),
    ...smurfs(input, chain, options),
    ...tcpFlags(input, chain, options),
    ...synFlood(options),
    'meta l4proto 2 accept',
    ...natServers(node, 'in'),
    // A forwarded port that is relayed to another node.
    `ct status dnat meta mark & ${ownTrafficMark} != 0 accept`,
    ...markingAccepted(node, rules(input, node, chain)),
    ...([4, 6] as const).flatMap((family) => {
      const match = addressMatch('saddr', managementRanges(input.cluster, node, family, input.report));
      return match === undefined
        ? []
        : [`${match} tcp dport ${nftSet(managementPorts(node.apiPort))} accept`];
    }),
    ...policy(input, chain, options, 'DROP'),
  ];
}

function outbound(input: ChainInput, node: FirewallNode): string[] {
  const options = optionsOf(node.document);
  const chain = chainContext('out');
  return [
    'oifname "lo" accept',
    establishedConnections(options),
    ...openConnectionRules('out'),
    ...neighborDiscovery(options),
    ...clusterTraffic(node, 'out'),
    ...cephTraffic(node, 'out'),
    ...(node.sdn ? firewallOpenings(node.sdn, 'out') : []),
    'meta l4proto 2 accept',
    ...natServers(node, 'out'),
    ...rules(input, node, chain),
    // Regardless of the policy, the node may connect to the management ports of hosts in its local networks.
    // Those hosts include its cluster peers.
    ...([4, 6] as const).flatMap((family) => {
      const match = addressMatch('daddr', localRanges(input.cluster, node, family));
      return match === undefined
        ? []
        : [`${match} tcp dport ${nftSet(managementPorts(node.apiPort))} accept`];
    }),
    ...policy(input, chain, options, 'ACCEPT'),
  ];
}

function routed(input: ChainInput, node: FirewallNode): string[] {
  const options = optionsOf(node.document);
  const chain = chainContext('forward');
  return [
    // With br_netfilter, traffic within a bridge also passes this hook. Leave that traffic to the guests'
    // chains.
    ...node.bridges.map((bridge) => `iifname "${bridge}" oifname "${bridge}" accept`),
    establishedConnections(options),
    ...markingAccepted(node, rules(input, node, chain)),
    ...policy(input, chain, options, 'ACCEPT'),
  ];
}

/** A packet keeps the mark only if one of the rules accepts it. A policy does not lift the separation of SDN zones. */
const markingAccepted = ({ sdn }: FirewallNode, statements: string[]): string[] =>
  sdn?.vnets.length && statements.length > 0
    ? [`meta mark set meta mark | ${allowedMark}`, ...statements, clearAllowedMark]
    : statements;

const chainContext = (direction: Direction): ChainContext => ({
  direction,
  name: `host-${direction}`,
  vmid: 0,
  refuse: direction === 'forward' ? 'drop' : 'jump refuse',
  fallbackVerdict: direction === 'forward' ? undefined : `jump unresolved-${direction}`,
  interfaceMatch: (iface) => `${direction === 'out' ? 'oifname' : 'iifname'} "${iface}"`,
});

/**
 * Returns the node's rules before the datacenter's, so that the node can override them. Rules that are unknown
 * altogether do not close the node's outbound traffic, on which its storages and the logins through a directory depend.
 */
export function nodeRules(
  { cluster, report }: Omit<ChainInput, 'logGroup'>,
  node: FirewallNode,
): ResolvedRule[] {
  const names = { dc: cluster, report };
  return [
    ...blacklistFallback(names),
    ...resolveRules(node.document, names, node.path),
    ...resolveRules(cluster, names, 'firewall/cluster.fw'),
  ].filter(({ rule, fallback }) => fallback !== 'rules' || rule.type !== 'out');
}

const rules = (input: ChainInput, node: FirewallNode, chain: ChainContext): string[] =>
  ruleStatements(input, chain, nodeRules(input, node));

/**
 * A rule that fails closed jumps to one of these chains, which return the administrator's connections to the remaining
 * rules. Those are the management access, and connections to the API from a source that an ACCEPT rule names.
 */
function fallbackChains(input: ChainInput, node: FirewallNode): Record<string, string[]> {
  const all = nodeRules(input, node);
  const spare = (match: string | undefined, ports: readonly string[]) =>
    match === undefined ? [] : [`${match} tcp dport ${nftSet(ports)} return`];
  const ports = managementPorts(node.apiPort);
  const exceptions = (direction: 'in' | 'out', family: IpFamily) =>
    direction === 'out'
      ? spare(addressMatch('daddr', localRanges(input.cluster, node, family)), ports)
      : [
          ...spare(addressMatch('saddr', managementRanges(input.cluster, node, family)), ports),
          ...spare(addressMatch('saddr', acceptedSources(all, family)), [String(node.apiPort)]),
        ];
  return Object.fromEntries(
    (['in', 'out'] as const)
      .filter((direction) => all.some(({ rule, fallback }) => fallback && rule.type === direction))
      .map((direction) => [
        `unresolved-${direction}`,
        [...exceptions(direction, 4), ...exceptions(direction, 6), 'drop'],
      ]),
  );
}

/** Returns the sources that the inbound ACCEPT rules name. */
export const acceptedSources = (all: readonly ResolvedRule[], family: IpFamily): IpRange[] =>
  effectiveRanges(
    all
      .flatMap(({ rule: { type, action, source }, names }) =>
        type === 'in' && action === 'ACCEPT' && source !== undefined
          ? addressRanges(names, source, family)
          : [],
      )
      .map((range) => ({ range, nomatch: false })),
    family,
  );

function policy(
  input: ChainInput,
  chain: ChainContext,
  options: Record<string, string>,
  fallback: Verdict,
): string[] {
  const configured = optionsOf(input.cluster)[`policy_${chain.direction}`];
  const log = options[`log_level_${chain.direction}`];
  return policyStatements(input, chain, { configured, fallback, log }, 'firewall/cluster.fw');
}

const establishedConnections = (options: Record<string, string>): string =>
  `ct state vmap { established : accept, related : accept${isOn(options.nf_conntrack_allow_invalid, false) ? '' : ', invalid : drop'} }`;

/** Returns the rules that allow neighbor discovery, which is enabled by default. */
const neighborDiscovery = (options: Record<string, string>): string[] =>
  isOn(options.ndp, true)
    ? [
        'icmpv6 type { nd-router-solicit, nd-router-advert, nd-neighbor-solicit, nd-neighbor-advert } accept',
        // Without MLD reports, a switch that does MLD snooping stops delivering neighbor solicitations.
        'icmpv6 type { mld-listener-query, mld-listener-report, mld2-listener-report } accept',
      ]
    : [];

/**
 * Always allows API, etcd, HA and migration traffic to and from peers, so that no rule can cut a node off from
 * its cluster.
 */
function clusterTraffic(node: FirewallNode, direction: 'in' | 'out'): string[] {
  const { peers = [], apiPort, migrationNetwork } = node;
  const field = direction === 'in' ? 'saddr' : 'daddr';
  const migration = parseRange(migrationNetwork ?? '');
  const fromMigration = migration && addressMatch(field, [migration]);
  const toPeers = ([4, 6] as const).flatMap((family) => {
    const familyPeers = peers.filter(({ address }) => parseRange(address)?.family === family);
    const ranges = familyPeers.flatMap(({ address }) => parseRange(address) ?? []);
    const match = addressMatch(field, ranges);
    if (familyPeers.length === 0 || match === undefined) return [];
    const apiPorts =
      direction === 'in' ? [apiPort] : familyPeers.map(({ port }) => port).filter((port) => port > 0);
    const ports = [...new Set([...apiPorts, clientPort, peerPort])].map(String);
    return [
      `${match} tcp dport ${nftSet([...ports, migrationRange])} accept`,
      `${match} udp dport ${pingPort} accept`,
    ];
  });
  return [...toPeers, ...(fromMigration ? [`${fromMigration} tcp dport ${migrationRange} accept`] : [])];
}

/** Always allows Ceph's traffic between the nodes, because blocking it would freeze the disks of all guests. */
function cephTraffic({ cephPeers = [] }: FirewallNode, direction: 'in' | 'out'): string[] {
  const listed = cephPeers.map((range) => ({ range, nomatch: false }));
  return ([4, 6] as const).flatMap((family) => {
    const match = addressMatch(direction === 'in' ? 'saddr' : 'daddr', effectiveRanges(listed, family));
    return match === undefined ? [] : [`${match} tcp dport ${nftSet(cephPorts)} accept`];
  });
}

/** Allows DHCP and DNS on the NAT bridge, where the node provides both to guests. */
const natServers = ({ natBridge }: FirewallNode, direction: 'in' | 'out'): string[] =>
  serverOpenings(natBridge === undefined ? [] : [natBridge], direction);
