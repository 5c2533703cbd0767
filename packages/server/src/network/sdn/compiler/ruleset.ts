/**
 * Compiles the nftables rules that translate addresses and separate the zones from each other and from the nodes.
 * They are in effect even if the firewall is disabled. A firewall rule lifts the separation with `allowedMark`.
 * The number of rules that a packet passes does not depend on the number of zones, because maps select a zone's chain.
 */
import {
  addressMatches,
  type Chain,
  markOwnTraffic,
  namesOf,
  ownTrafficChains,
  setOf,
  sourceNatChain,
} from '../../nft-tables.ts';
import { type NodePlan, type PeerTraffic, vnetGroups } from './plan.ts';
import { devicesOf, type RoutedZone, routedZones } from './routed-zones.ts';

/** Marks a packet that a rule of the firewall has accepted. */
export const allowedMark = '0x08000000';
export const clearAllowedMark = 'meta mark set meta mark & 0xf7ffffff';

export interface RulesetInput {
  readonly plan: NodePlan;
  /** The addresses of all cluster nodes. After SNAT, the others would mistake a guest for this node. */
  readonly nodeAddresses: readonly string[];
  /** The interfaces in the node's own configuration. A VNet is listed there to make the node reachable in it. */
  readonly joined: readonly string[];
  /** Interfaces that forward only for the sake of the VNets. */
  readonly guarded: { readonly ipv4: readonly string[]; readonly ipv6: readonly string[] };
  /** The interfaces that lead outside. */
  readonly outside?: readonly string[];
  readonly natBridge?: string | undefined;
}

/** nft rejects an empty set, so this returns no rules without devices. */
const forDevices = (devices: readonly string[], rules: (set: string) => string[]): string[] =>
  devices.length === 0 ? [] : rules(namesOf(devices));

/** Returns the devices on which packets of guests reach the node, including the bridges between a VNet and its uplink. */
export const guestDevices = (plan: NodePlan): string[] => [
  ...devicesOf(plan.vnets),
  ...plan.interfaces
    .filter(({ options }) => options.some((line) => /^bridge[-_]ports /.test(line)))
    .map(({ name }) => name),
];

interface Context extends RulesetInput {
  readonly zones: readonly RoutedZone[];
  readonly tunnels: readonly PeerTraffic[];
  readonly guests: readonly string[];
  /** The devices whose guests must not reach the node. */
  readonly separated: readonly string[];
  /** False for the NAT bridge, to which the rules of the node's firewall open no way. */
  readonly hasVnets: boolean;
}

/** Returns the chains of the table for IP packets. */
export function compileRuleset(input: RulesetInput): Chain[] {
  const { plan, joined, outside = [] } = input;
  if (plan.vnets.length === 0) return [];
  const guests = guestDevices(plan);
  const hasVnets = plan.vnets.some(({ isNatBridge }) => !isNatBridge);
  const context: Context = {
    ...input,
    zones: routedZones(plan),
    tunnels: mergedTraffic(plan).filter(({ vnis }) => vnis?.length),
    guests,
    separated: hasVnets ? guests.filter((name) => !joined.includes(name)) : [],
    hasVnets,
  };
  // Priority 10 is after the chains of the firewall.
  return [
    ...(hasVnets ? inputChains(context) : []),
    ...forwardChains(context),
    ['output', 'filter hook output priority 10', outputRules(context)],
    ...ownTrafficChains([
      `oifname ${namesOf(guests)} ${markOwnTraffic} accept`,
      `${toForeignBridge([...joined, ...outside])} accept`,
      `iifname ${namesOf(guests)} ${markOwnTraffic}`,
    ]),
    sourceNatChain(
      context.zones.flatMap(({ translated }) => translated),
      guests,
    ),
  ];
}

/** Matches packets to the bridge of another program, such as a container engine. */
const toForeignBridge = (known: readonly string[]): string =>
  `meta oifkind "bridge" oifname != ${namesOf(['lo', ...known])}`;

/** Zones with the same peers share their rules. */
const mergedTraffic = ({ peerTraffic }: NodePlan): PeerTraffic[] =>
  [...Map.groupBy(peerTraffic, (traffic) => JSON.stringify({ ...traffic, vnis: [] })).values()].flatMap(
    (group) =>
      group.slice(0, 1).map((first) => ({ ...first, vnis: group.flatMap(({ vnis }) => vnis ?? []) })),
  );

/** Returns a chain for each zone, and the rule that jumps to the chain of a packet's zone. */
function zoneMap(prefix: string, zones: readonly RoutedZone[], rulesOf: (zone: RoutedZone) => string[]) {
  const jumps = zones.flatMap(({ id, devices }) => devices.map((name) => `"${name}" : jump ${prefix}_${id}`));
  return {
    rules: jumps.length > 0 ? [`iifname vmap ${setOf(jumps)}`] : [],
    chains: zones.map((zone): Chain => [`${prefix}_${zone.id}`, undefined, rulesOf(zone)]),
  };
}

/**
 * Returns the chains of the bridge table. They hide each anycast gateway and its DHCP server from the other nodes.
 * Frames between guests pass neither hook, and the frames of a probe have another EtherType.
 */
export function compileBridgeRuleset({ vnets }: NodePlan): Chain[] {
  const tunnels = vnets.flatMap(({ anycastTunnel }) => anycastTunnel ?? []);
  const drop = (port: string) =>
    forDevices(tunnels, (set) => [`${port} ${set} ether type { arp, ip, ip6 } drop`]);
  return [
    ['input', 'filter hook input priority 10', drop('iifname')],
    ['output', 'filter hook output priority 10', drop('oifname')],
  ];
}

const acceptAllowed = `meta mark & ${allowedMark} != 0 ${clearAllowedMark} accept`;

const tunnelMatch = (port: number | undefined, vnis: readonly number[]) =>
  `udp dport ${port} @th,96,24 ${setOf(vnis)}`;

/** Without a route through the tunnel, the frames of guests would take the default route unencrypted. */
const outputRules = ({ tunnels }: Context): string[] =>
  tunnels.flatMap(({ port, vnis = [], isEncrypted }) =>
    isEncrypted
      ? [`${tunnelMatch(port, vnis)} meta oifkind "wireguard" accept`, `${tunnelMatch(port, vnis)} drop`]
      : [],
  );

function inputChains({ zones, tunnels, separated }: Context): Chain[] {
  const services = zoneMap('gateway', zones, ({ vnets }) => {
    const gateways = vnets.flatMap(({ subnets }) => subnets.flatMap(({ gateway }) => gateway ?? []));
    const hasDhcp = vnets.some(({ dhcp }) => dhcp);
    return [
      ...(hasDhcp ? ['udp dport 67', 'udp dport 547'] : []),
      ...addressMatches('daddr', gateways).flatMap((match) => [
        `${match} ${match.startsWith('ip6') ? 'icmpv6' : 'icmp'} type echo-request`,
        ...(hasDhcp ? [`${match} udp dport 53`, `${match} tcp dport 53`] : []),
      ]),
    ].map((match) => `${match} accept`);
  });
  const rules = [
    ...tunnels.flatMap(({ port, peers = [], vnis = [] }) => [
      ...forDevices(separated, (set) => [`udp dport ${port} iifname ${set} drop`]),
      ...addressMatches('saddr', peers).map((source) => `${tunnelMatch(port, vnis)} ${source} accept`),
      `${tunnelMatch(port, vnis)} drop`,
    ]),
    acceptAllowed,
    // Connection tracking costs time for every packet, so it is used only if there is a gateway.
    ...forDevices(devicesIn(zones), (set) => [
      `iifname ${set} ct state established,related accept`,
      `iifname ${set} icmpv6 type { nd-router-solicit, nd-neighbor-solicit, nd-neighbor-advert } accept`,
    ]),
    ...services.rules,
    ...forDevices(separated, (set) => [`iifname ${set} drop`]),
  ];
  return [...services.chains, ['input', 'filter hook input priority 10', rules]];
}

const devicesIn = (zones: readonly RoutedZone[]): string[] => zones.flatMap(({ devices }) => devices);

function forwardChains(context: Context): Chain[] {
  const { zones, tunnels, guests, separated, nodeAddresses, hasVnets } = context;
  const routed = new Set(devicesIn(zones));
  const within = zoneMap(
    'within',
    zones.filter(({ devices }) => devices.length > 1),
    ({ devices }) => [`oifname ${namesOf(devices)} accept`],
  );
  // Without SNAT, replies could arrive at a node that does not have the guest.
  const sources = zoneMap(
    'from',
    zones.filter(({ isPrivate }) => isPrivate),
    ({ translated }) => [...addressMatches('saddr', translated).map((match) => `${match} return`), 'drop'],
  );
  const rules = [
    // With br_netfilter, frames within a bridge also pass this hook.
    `iifname . oifname ${setOf(guests.map((name) => `"${name}" . "${name}"`))} accept`,
    ...within.rules,
    // A guest behind SNAT could otherwise send frames into any VNet under this node's address.
    ...tunnels.flatMap(({ port, peers = [] }) =>
      addressMatches('daddr', [...peers, ...nodeAddresses]).flatMap((match) =>
        forDevices([...routed], (set) => [`iifname ${set} ${match} udp dport ${port} drop`]),
      ),
    ),
    // The same applies behind the NAT bridge or a container engine. Packets between peers may cross this node.
    ...tunnels.flatMap(({ port, peers = [], vnis = [] }) =>
      addressMatches('daddr', peers).map(
        (match) => `${match} ${match.replace('daddr', 'saddr !=')} ${tunnelMatch(port, vnis)} drop`,
      ),
    ),
    ...(hasVnets ? [acceptAllowed] : []),
    ...forDevices(
      separated.filter((name) => !routed.has(name)),
      (set) => [`iifname ${set} drop`],
    ),
    ...(routed.size > 0
      ? ['ct state established,related accept', ...sources.rules, ...routingRules(context)]
      : []),
  ];
  return [...within.chains, ...sources.chains, ['forward', 'filter hook forward priority 10', rules]];
}

/** Returns the rules for new connections that enter or leave a zone. */
function routingRules(context: Context): string[] {
  const { zones, guests, separated, nodeAddresses, joined, outside = [], natBridge, guarded } = context;
  const routed = namesOf(devicesIn(zones));
  const translating = zones.filter(({ translated }) => translated.length > 0);
  const translated = translating.flatMap((zone) => zone.translated);
  const nat = natBridge ? [natBridge] : [];
  return [
    `iifname ${routed} oifname ${namesOf(guests)} drop`,
    // A container engine publishes ports of the node with DNAT, so these services bypass the input hook.
    ...forDevices(separated, (set) => [
      `iifname ${set} ct status dnat oifname != ${namesOf(['lo', ...nat])} drop`,
      `iifname ${set} ${toForeignBridge([...joined, ...outside, ...nat])} drop`,
    ]),
    'ct status dnat accept',
    ...addressMatches('daddr', nodeAddresses).map((match) => `iifname ${routed} ${match} drop`),
    ...forDevices(devicesIn(translating), (set) =>
      addressMatches('daddr', translated).map((match) => `oifname ${set} ${match} drop`),
    ),
    ...forDevices(devicesIn(zones.filter(({ isPrivate }) => isPrivate)), (set) => [`oifname ${set} drop`]),
    // The table of SDN decides on packets to its VNets.
    context.hasVnets ? `oifname ${routed} accept` : `oifgroup ${setOf(Object.values(vnetGroups))} accept`,
    ...Object.entries({ ip: guarded.ipv4, ip6: guarded.ipv6 }).flatMap(([protocol, devices]) =>
      devices.flatMap((name) => [
        `iifname "${name}" oifname "${name}" meta iifkind "bridge" accept`,
        `meta protocol ${protocol} iifname "${name}" drop`,
      ]),
    ),
  ];
}

/** Returns the statements with which the node's firewall lets DHCP and DNS pass on these bridges. */
export const serverOpenings = (devices: readonly string[], direction: 'in' | 'out'): string[] =>
  forDevices(devices, (set) =>
    direction === 'in'
      ? [`iifname ${set} udp dport { 53, 67, 547 } accept`, `iifname ${set} tcp dport 53 accept`]
      : [`oifname ${set} udp sport { 67, 547 } accept`],
  );

/** Returns the statements with which the node's firewall lets DHCP, DNS and the traffic between peers pass. */
export const firewallOpenings = (plan: NodePlan, direction: 'in' | 'out'): string[] => [
  ...serverOpenings(devicesOf(plan.vnets.filter(({ dhcp }) => dhcp)), direction),
  ...mergedTraffic(plan)
    .flatMap((traffic) => peerMatches(traffic, direction === 'in'))
    .map((match) => `${match} accept`),
];

function peerMatches({ protocol, port, peers, interfaces }: PeerTraffic, isInbound: boolean): string[] {
  const service = protocol === 'ospf' ? 'meta l4proto 89' : `${protocol} dport ${port}`;
  const matches = peers
    ? addressMatches(isInbound ? 'saddr' : 'daddr', peers).map((match) => `${match} ${service}`)
    : [service];
  if (!interfaces) return matches;
  return forDevices(interfaces, (set) =>
    matches.map((match) => `${isInbound ? 'iifname' : 'oifname'} ${set} ${match}`),
  );
}
