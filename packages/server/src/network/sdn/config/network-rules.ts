/** Validates zones, VNets and subnets against each other. */

import {
  contains,
  formatIp,
  formatRange,
  type IpNetwork,
  type IpRange,
  overlaps,
  parseIp,
  parseNetwork,
  parseRange,
} from '@ryokan/api/ip-address.ts';
import { splitList } from '@ryokan/api/schema/formats.ts';
import { dhcpRangeFields } from '@ryokan/api/schema/sdn/networks.ts';
import { msg } from '@ryokan/api/text.ts';
import {
  findById,
  hasLocalGateways,
  isOnNode,
  minIpv6Mtu,
  parseEach,
  type SdnConfig,
  type Subnet,
  type Vnet,
  type Zone,
} from '../model.ts';
import { findOverlaps, type ScopedNetwork } from './overlaps.ts';
import {
  type Claim,
  duplicateClaims,
  noEffect,
  outside,
  overlapping,
  type Problems,
  peersOrFabric,
  problemsOf,
  required,
} from './problem.ts';

export function* networkProblems(config: SdnConfig): Problems {
  const claims: Claim[] = [];
  const subnets = Map.groupBy(config.subnets, ({ zone }) => zone);
  for (const zone of config.zones) {
    if (zone.type === 'vxlan') yield* vxlanProblems(zone, subnets.get(zone.id) ?? []);
    yield* zoneProblems(config, zone);
    claims.push({ kind: 'zones', id: zone.id, option: 'vrf-vxlan', scope: 'VNI', value: zone['vrf-vxlan'] });
  }
  for (const vnet of config.vnets) {
    const zone = findById(config.zones, vnet.zone);
    if (!zone) continue;
    yield* vnetProblems(vnet, zone);
    const value = vnet.tag ?? (zone.type === 'qinq' ? 0 : undefined);
    claims.push({
      kind: 'vnets',
      id: vnet.id,
      option: 'tag',
      scope: isTunneled(zone) ? 'VNI' : `zone ${zone.id}`,
      value,
    });
  }
  yield* duplicateClaims(claims);
  yield* subnetsProblems(config);
}

const isTunneled = ({ type }: Zone): boolean => type === 'vxlan' || type === 'evpn';

function* zoneProblems(config: SdnConfig, zone: Zone): Problems {
  const { error, warning } = problemsOf('zones', zone);
  for (const [option, needed] of [
    ['dhcp', 'ipam'],
    ['dns', 'dnszone'],
    ['reversedns', 'dnszone'],
    ['exitnodes-local-routing', 'exitnodes'],
  ] as const)
    if (zone[option] && !zone[needed]) yield warning(option, noEffect(option, needed));
  if (zone['bridge-disable-mac-learning'])
    yield warning(
      'bridge-disable-mac-learning',
      msg`[sdnNode.macLearning] bridge-disable-mac-learning has no effect. Use the MAC filter of the guest firewall instead`,
    );
  if (zone.dnszone && !zone.dns && !zone.dhcp) yield warning('dnszone', noEffect('dnszone', 'dns'));
  for (const id of [zone.controller, ...(zone['secondary-controllers'] ?? [])]) {
    const controller = findById(config.controllers, id);
    if (controller && controller.type !== 'evpn')
      yield error('controller', msg`[sdnConfig.notEvpn] '${controller.id}' is not an EVPN controller`);
  }
  const exits = splitList(zone.exitnodes ?? '');
  const primary = zone['exitnodes-primary'];
  if (primary && !exits.includes(primary))
    yield warning('exitnodes-primary', noEffect('exitnodes-primary', `exitnodes ${primary}`));
  for (const node of exits.filter((name) => !isOnNode(zone, name)))
    yield warning('exitnodes', noEffect(`exitnodes ${node}`, `nodes ${node}`));
}

function* vxlanProblems(zone: Zone, subnets: readonly Subnet[]): Problems {
  const { error } = problemsOf('zones', zone);
  const hasPeers = Boolean(zone.peers || zone['cluster-peers']);
  if (hasPeers === Boolean(zone.fabric)) yield error('peers', peersOrFabric);
  if (!zone['anycast-gateway']) {
    if (zone.dhcp) yield error('dhcp', noEffect('dhcp', 'anycast-gateway'));
    return;
  }
  // A gateway reaches only the guests of its own node, so routing between subnets would depend on where they run.
  const families = subnets.flatMap(({ gateway }) => (gateway ? [parseIp(gateway)?.family] : []));
  if (new Set(families).size < families.length)
    yield error(
      'gateway',
      msg`[sdnConfig.oneGateway] a zone with 'anycast-gateway' can have only one gateway per IP version. Add another zone, or use EVPN to route between subnets`,
    );
}

function* vnetProblems(vnet: Vnet, zone: Zone): Problems {
  const { error, warning } = problemsOf('vnets', vnet);
  if (['all', 'default'].includes(vnet.id))
    yield error(
      'vnet',
      msg`[sdnConfig.reservedName] Linux reserves the interface name '${vnet.id}'. Choose another name`,
    );
  if (vnet.tag === undefined) {
    if (zone.type === 'vlan' || isTunneled(zone)) yield error('tag', required('tag'));
  } else if (zone.type === 'simple')
    yield error('tag', msg`[sdnConfig.tagInSimple] vlan tag is not allowed on simple zone`);
  else if (!isTunneled(zone) && vnet.tag > 4094)
    yield error('tag', msg`[sdnConfig.vlanRange] a VLAN tag must be between 1 and 4094`);
  if (vnet.vlanaware && zone.type === 'evpn')
    yield error('vlanaware', msg`[sdnConfig.vlanAwareEvpn] a VNet of an EVPN zone cannot be VLAN-aware`);
  if (vnet['isolate-ports'] && zone.type !== 'simple')
    yield warning(
      'isolate-ports',
      msg`[sdnConfig.localIsolation] 'isolate-ports' separates only guests on the same node. Use the VNet firewall to separate all of them`,
    );
}

/** Returns the nodes whose main routing table gets the subnet. */
export function routingNodes(subnet: Subnet, zone: Zone): readonly string[] | 'all' {
  if (!subnet.gateway) return [];
  if (!hasLocalGateways(zone)) return splitList(zone.exitnodes ?? '');
  return zone.nodes ? splitList(zone.nodes) : 'all';
}

/** Zones that no node routes together may reuse addresses, for example one zone per tenant. */
function scopesOf(subnet: Subnet, zone: Zone): Omit<ScopedNetwork, 'network'> {
  const own = `zone ${zone.id}`;
  const nodes = routingNodes(subnet, zone);
  if (nodes === 'all') return { scopes: [own, 'all nodes', 'some node'], rivals: [own, 'some node'] };
  if (nodes.length === 0) return { scopes: [own], rivals: [own] };
  const named = nodes.map((node) => `node ${node}`);
  return { scopes: [own, ...named, 'some node'], rivals: [own, ...named, 'all nodes'] };
}

function* subnetsProblems(config: SdnConfig): Problems {
  const valid: (ScopedNetwork & { readonly subnet: Subnet })[] = [];
  for (const subnet of config.subnets) {
    const { error, mistake } = problemsOf('subnets', subnet);
    const [zone, vnet, network] = [
      findById(config.zones, subnet.zone),
      findById(config.vnets, subnet.vnet),
      parseNetwork(subnet.cidr),
    ];
    if (!network || network.address !== network.first)
      yield (network ? mistake : error)(
        'subnet',
        msg`[sdnConfig.notNetwork] ${subnet.cidr} is not a network address, such as ${network ? formatRange(network) : '10.0.0.0/24'}`,
      );
    if (!zone || !vnet || !network) continue;
    if (vnet.zone !== zone.id)
      yield error(
        'zone',
        msg`[sdnConfig.zoneWithSubnets] can't change zone if subnets exist. Remove the subnets of '${vnet.id}' first`,
      );
    if (vnet.vlanaware)
      yield error('vlanaware', msg`[sdnConfig.vlanAwareSubnet] a VLAN-aware VNet cannot have subnets`);
    const hasGateway = subnet.gateway && (hasLocalGateways(zone) || zone.type === 'evpn');
    if (hasGateway && network.family === 6 && (zone.mtu ?? minIpv6Mtu) < minIpv6Mtu)
      yield error(
        'gateway',
        msg`[sdnConfig.ipv6Mtu] an IPv6 gateway needs an MTU of at least 1280. Raise the MTU of zone '${zone.id}'`,
      );
    yield* addressProblems(subnet, network);
    yield* subnetWarnings(subnet, zone);
    valid.push({ subnet, network, ...scopesOf(subnet, zone) });
  }
  for (const [own, other] of findOverlaps(valid)) {
    const { error, mistake } = problemsOf('subnets', own.subnet);
    // Separate VRFs still work internally, although their exit node can reach only one of them.
    const isInOwnVrf =
      own.subnet.zone !== other.subnet.zone && findById(config.zones, own.subnet.zone)?.type === 'evpn';
    yield (isInOwnVrf ? mistake : error)(
      'subnet',
      overlapping(own.subnet.cidr, `${other.subnet.cidr} (${other.subnet.vnet})`),
    );
  }
}

function* addressProblems(subnet: Subnet, network: IpNetwork): Problems {
  const { error, mistake } = problemsOf('subnets', subnet);
  const gateway = parseIp(subnet.gateway ?? '');
  // The gateway of a single routed address is necessarily outside it.
  if (
    gateway &&
    !contains(network, gateway) &&
    (network.first !== network.last || gateway.family !== network.family)
  )
    yield (gateway.family === network.family ? mistake : error)(
      'gateway',
      outside(formatIp(gateway), subnet.cidr),
    );
  if (
    gateway &&
    network.family === 4 &&
    network.prefix < 31 &&
    [network.first, network.last].includes(gateway.value)
  )
    yield error(
      'gateway',
      msg`[sdnConfig.gatewayReserved] the gateway cannot be the first or last address of the subnet`,
    );
  const dns = parseIp(subnet['dhcp-dns-server'] ?? '');
  if (dns && dns.family !== network.family)
    yield error(
      'dhcp-dns-server',
      msg`[sdnConfig.dnsFamily] the DNS server must have an IPv${network.family} address, like the subnet`,
    );
  const ranges: IpRange[] = [];
  for (const ends of parseEach(dhcpRangeFields, subnet['dhcp-range'])) {
    const text = `${ends['start-address']}-${ends['end-address']}`;
    const range = parseRange(text);
    if (!range) {
      yield error(
        'dhcp-range',
        msg`[sdnConfig.badRange] ${text} is not a range from a lower to a higher address`,
      );
      continue;
    }
    if (range.family !== network.family || range.first < network.first || range.last > network.last)
      yield error('dhcp-range', outside(text, subnet.cidr));
    const other = ranges.find((earlier) => overlaps(earlier, range));
    if (other) yield error('dhcp-range', overlapping(text, formatRange(other)));
    ranges.push(range);
  }
}

function* subnetWarnings(subnet: Subnet, zone: Zone): Problems {
  const { warning } = problemsOf('subnets', subnet);
  for (const [option, needed] of [
    ['dhcp-range', 'dhcp'],
    ['dhcp-dns-server', 'dhcp'],
    ['dnszoneprefix', 'dnszone'],
  ] as const)
    if (subnet[option] && !zone[needed]) yield warning(option, noEffect(option, needed));
  if (!hasLocalGateways(zone) && zone.type !== 'evpn') {
    for (const option of ['gateway', 'snat'] as const)
      if (subnet[option])
        yield warning(
          option,
          msg`[sdnConfig.notRouted] nodes do not route in a zone of type ${zone.type}, so '${option}' configures nothing. Provide a router in the VNet`,
        );
    return;
  }
  if (zone.dhcp && !subnet.gateway) yield warning('gateway', noEffect('dhcp', 'gateway'));
  if (!subnet.snat) return;
  if (!subnet.gateway) yield warning('snat', noEffect('snat', 'gateway'));
  else if (zone.type === 'evpn' && !zone.exitnodes) yield warning('snat', noEffect('snat', 'exitnodes'));
  else if (splitList(zone.exitnodes ?? '').length > 1 && !zone['exitnodes-primary'])
    yield warning(
      'snat',
      msg`[sdnConfig.snatPrimary] with several active exit nodes, SNAT can lose replies. Set 'exitnodes-primary' in the zone`,
    );
}
