/**
 * Compiles the nftables rules that translate addresses and separate the zones from each other and from the nodes.
 * They are in effect even if the firewall is disabled. A firewall rule lifts the separation with `allowedMark`.
 */
import { addressMatches, type Chain, namesOf, setOf, sourceNatChain } from '../../nft-tables.ts';
import type { NodePlan, PeerTraffic, PlannedVnet } from './plan.ts';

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
}

/** nft rejects an empty set, so this returns no rules without devices. */
const forDevices = (devices: readonly string[], rules: (set: string) => string[]): string[] =>
  devices.length === 0 ? [] : rules(namesOf(devices));

const devicesOf = (vnets: readonly PlannedVnet[]): string[] =>
  vnets.flatMap(({ name, vrf }) => [name, ...(vrf ? [vrf.name, ...vrf.devices] : [])]);

export const isRouted = ({ subnets }: PlannedVnet): boolean => subnets.some(({ gateway }) => gateway);

/** Returns the devices on which packets of guests reach the node, including the bridges between a VNet and its uplink. */
export const guestDevices = (plan: NodePlan): string[] => [
  ...devicesOf(plan.vnets),
  ...plan.interfaces
    .filter(({ options }) => options.some((line) => /^bridge[-_]ports /.test(line)))
    .map(({ name }) => name),
];

/** Returns the chains of the inet table. */
export function compileRuleset(input: RulesetInput): Chain[] {
  if (input.plan.vnets.length === 0) return [];
  const separated = guestDevices(input.plan).filter((name) => !input.joined.includes(name));
  // Priority 10 is after the chains of the firewall.
  return [
    ['input', 'filter hook input priority 10', inputRules(input.plan, separated)],
    ['forward', 'filter hook forward priority 10', forwardRules(input, separated)],
    ['output', 'filter hook output priority 10', outputRules(input.plan)],
    sourceNatChain(
      routedZones(input.plan).flatMap(({ translated }) => translated),
      guestDevices(input.plan),
    ),
  ];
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
const outputRules = ({ peerTraffic }: NodePlan): string[] =>
  peerTraffic.flatMap(({ port, vnis = [], isEncrypted }) =>
    isEncrypted && vnis.length > 0
      ? [`${tunnelMatch(port, vnis)} meta oifkind "wireguard" accept`, `${tunnelMatch(port, vnis)} drop`]
      : [],
  );

function inputRules(plan: NodePlan, separated: readonly string[]): string[] {
  const tunnels = plan.peerTraffic.flatMap(({ port, peers = [], vnis = [] }) => {
    if (vnis.length === 0) return [];
    const match = tunnelMatch(port, vnis);
    return [
      ...forDevices(separated, (set) => [`udp dport ${port} iifname ${set} drop`]),
      ...addressMatches('saddr', peers).map((source) => `${match} ${source} accept`),
      `${match} drop`,
    ];
  });
  return [
    ...tunnels,
    acceptAllowed,
    // Connection tracking costs time for every packet, so it is used only if there is a gateway.
    ...forDevices(devicesOf(plan.vnets.filter(isRouted)), (set) => [
      `iifname ${set} ct state established,related accept`,
      `iifname ${set} icmpv6 type { nd-router-solicit, nd-neighbor-solicit, nd-neighbor-advert } accept`,
    ]),
    ...routedZones(plan).flatMap(({ devices, vnets }) => {
      const gateways = vnets.flatMap(({ subnets }) => subnets.flatMap(({ gateway }) => gateway ?? []));
      const hasDhcp = vnets.some(({ dhcp }) => dhcp);
      return [
        ...(hasDhcp ? ['udp dport { 67, 547 }'] : []),
        ...addressMatches('daddr', gateways).flatMap((match) => [
          `${match} ${match.startsWith('ip6') ? 'icmpv6' : 'icmp'} type echo-request`,
          ...(hasDhcp ? [`${match} udp dport 53`, `${match} tcp dport 53`] : []),
        ]),
      ].map((match) => `iifname ${devices} ${match} accept`);
    }),
    ...forDevices(separated, (set) => [`iifname ${set} drop`]),
  ];
}

function routedZones(plan: NodePlan) {
  const routed = plan.vnets.filter(isRouted);
  return [...new Set(routed.map(({ zone }) => zone))].map((id) => {
    const vnets = routed.filter(({ zone }) => zone === id);
    const translated = vnets.flatMap(({ subnets }) =>
      subnets.filter(({ snat }) => snat).map(({ cidr }) => cidr),
    );
    return { vnets, devices: namesOf(devicesOf(vnets)), translated };
  });
}

function forwardRules(
  { plan, nodeAddresses, guarded }: RulesetInput,
  separated: readonly string[],
): string[] {
  const zones = routedZones(plan);
  const anycast = zones.filter(({ vnets }) => vnets.some(({ anycastTunnel }) => anycastTunnel));
  const routed = devicesOf(plan.vnets.filter(isRouted));
  const tunnels = plan.peerTraffic.filter(({ vnis }) => vnis?.length);
  return [
    // With br_netfilter, frames within a bridge also pass this hook.
    `iifname . oifname ${setOf(guestDevices(plan).map((name) => `"${name}" . "${name}"`))} accept`,
    ...zones.map(({ devices }) => `iifname ${devices} oifname ${devices} accept`),
    // A guest behind SNAT could otherwise send frames into any VNet under this node's address.
    ...tunnels.flatMap(({ port, peers = [] }) =>
      addressMatches('daddr', [...peers, ...nodeAddresses]).flatMap((match) =>
        forDevices(routed, (set) => [`iifname ${set} ${match} udp dport ${port} drop`]),
      ),
    ),
    // The same applies behind the NAT bridge or a container engine. Packets between peers may cross this node.
    ...tunnels.flatMap(({ port, peers = [], vnis = [] }) =>
      addressMatches('daddr', peers).map(
        (match) => `${match} ${match.replace('daddr', 'saddr !=')} ${tunnelMatch(port, vnis)} drop`,
      ),
    ),
    acceptAllowed,
    ...forDevices(
      separated.filter((name) => !routed.includes(name)),
      (set) => [`iifname ${set} drop`],
    ),
    ...forDevices(routed, (set) => [
      'ct state established,related accept',
      // Forwarded ports would otherwise be a way out of a zone without outside access.
      ...anycast.flatMap(({ devices, translated }) =>
        translated.length > 0 ? [] : `iifname ${devices} drop`,
      ),
      'ct status dnat accept',
      `iifname ${set} oifname ${namesOf(guestDevices(plan))} drop`,
      ...addressMatches('daddr', nodeAddresses).map((match) => `iifname ${set} ${match} drop`),
      ...zones.flatMap(({ devices, translated }) =>
        addressMatches('daddr', translated).map((match) => `oifname ${devices} ${match} drop`),
      ),
      // Without SNAT, replies could arrive at a node that does not have the guest.
      ...anycast.flatMap(({ devices, translated }) => [
        ...addressMatches('saddr', translated).map((match) => `iifname ${devices} ${match} accept`),
        `iifname ${devices} drop`,
        `oifname ${devices} drop`,
      ]),
      `oifname ${set} accept`,
      ...Object.entries(guarded).flatMap(([family, devices]) =>
        devices.map((name) => `meta nfproto ${family} iifname "${name}" oifname != "${name}" drop`),
      ),
    ]),
  ];
}

/** Returns the statements with which the node's firewall lets DHCP, DNS and the traffic between peers pass. */
export function firewallOpenings(plan: NodePlan, direction: 'in' | 'out'): string[] {
  const servers = forDevices(devicesOf(plan.vnets.filter(({ dhcp }) => dhcp)), (set) =>
    direction === 'in'
      ? [`iifname ${set} udp dport { 53, 67, 547 }`, `iifname ${set} tcp dport 53`]
      : [`oifname ${set} udp sport { 67, 547 }`],
  );
  const peers = plan.peerTraffic.flatMap((traffic) => peerMatches(traffic, direction === 'in'));
  return [...servers, ...peers].map((match) => `${match} accept`);
}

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
