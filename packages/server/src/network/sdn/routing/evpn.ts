/** Compiles EVPN zones: a VRF for each zone, and the same gateway on every node. */

import { splitList } from '@ryokan/api/schema/formats.ts';
import { msg } from '@ryokan/api/text.ts';
import { defaultVxlanPort } from '../../../host/net/ports.ts';
import type { PlannedInterface, PlanPart } from '../compiler/plan.ts';
import { bridgeOptions, enforced, ipv6GatewayOptions, option, vnetOptions } from '../compiler/stanzas.ts';
import { defaultMtu, skippedZone, switchedVnet } from '../compiler/zone.ts';
import { type Controller, findById, type Subnet, type Vnet, type Zone } from '../model.ts';
import { isExitNode, underlayOf } from './controllers.ts';
import { families, familyOf, ipv4, ipv6, networkOf } from './frr-config.ts';
import type { Router } from './router.ts';

const overheadBytes = 50;
/** FRR reads the top byte as the distance 255, so every learned default route wins. */
const unreachableMetric = 4278198272;

interface EvpnZone {
  readonly zone: Zone;
  readonly vnets: readonly Vnet[];
  readonly subnets: readonly Subnet[];
  readonly vrf: string;
  readonly address: string;
  readonly mtu: number;
  readonly isExit: boolean;
  readonly routesLocally: boolean;
}

export function compileEvpnZone(router: Router, zone: Zone): PlanPart {
  const { config, facts } = router;
  const vnets = router.vnetsByZone.get(zone.id) ?? [];
  if (vnets.length === 0) return {};
  const controllers = [zone.controller, ...(zone['secondary-controllers'] ?? [])].flatMap(
    (id) => findById(config.controllers, id) ?? [],
  );
  const underlays = controllers
    .filter((controller) => router.controllers.includes(controller))
    .flatMap((controller) => underlayOf(router, controller) ?? []);
  const [underlay] = underlays;
  if (!underlay || familyOf(underlay.address) !== ipv4)
    return skippedZone(
      zone,
      msg`[sdnRouting.noTunnelAddress] Zone '${zone.id}' needs a controller with an IPv4 address on this node. Check the controller, or limit the zone to other nodes.`,
    );
  const mtu = zone.mtu ?? Math.min(underlay.mtu ?? defaultMtu, defaultMtu) - overheadBytes;
  const isExit = isExitNode(zone, facts.node);
  const routesLocally = isExit && Boolean(zone['exitnodes-local-routing']);
  const subnets = router.subnetsByZone.get(zone.id) ?? [];
  const byVnet = Map.groupBy(subnets, ({ vnet }) => vnet);
  const subnetsOf = ({ id }: Vnet) => byVnet.get(id) ?? [];
  const vrf = `vrf_${zone.id}`;
  const input = { zone, vnets, subnets, vrf, address: underlay.address, mtu, isExit, routesLocally };
  addVrf(router, input);
  addRouteTargets(router, input, controllers);
  const devices = ['vrfbr', ...(routesLocally ? ['xvrf', 'xvrfp'] : [])].map((name) => `${name}_${zone.id}`);
  // Behind a route reflector, the other tunnel endpoints are not among the peers and can have any address.
  const isMesh = controllers.every(
    ({ fabric, peers = '' }) => fabric || splitList(peers).includes(underlay.address),
  );
  const peers = isMesh ? underlays.flatMap((other) => other.peers) : [ipv4.any];
  const vnis = [zone['vrf-vxlan'], ...vnets.map(({ tag }) => tag)].flatMap((vni) => vni ?? []);
  return {
    interfaces: [
      ...vrfInterfaces(input),
      ...vnets.flatMap((vnet) => vnetInterfaces(input, vnet, subnetsOf(vnet))),
    ],
    vnets: vnets.map((vnet) => ({
      ...switchedVnet(vnet, 'vxlan', mtu),
      vrf: { name: vrf, devices },
      subnets: subnetsOf(vnet).map(({ cidr, gateway, snat }) => ({
        cidr,
        gateway,
        snat: isExit && Boolean(snat),
      })),
    })),
    peerTraffic: [
      {
        protocol: 'udp',
        port: zone['vxlan-port'] ?? defaultVxlanPort,
        peers,
        vnis,
        ...(underlay.isEncrypted ? { isEncrypted: true } : {}),
      },
    ],
  };
}

const tunnel = (
  { zone, address, mtu }: EvpnZone,
  name: string,
  vni: number | undefined,
): PlannedInterface => ({
  name,
  options: [
    `vxlan-id ${vni}`,
    `vxlan-local-tunnelip ${address}`,
    ...option('vxlan-port', zone['vxlan-port']),
    'bridge-learning off',
    ...(zone['disable-arp-nd-suppression'] ? [] : ['bridge-arp-nd-suppress on']),
    `mtu ${mtu}`,
  ],
});

const forwarding = (subnets: readonly Subnet[]): string[] =>
  subnets.flatMap(({ gateway }) => (gateway ? [`ip${familyOf(gateway).suffix}-forward on`] : []));

function vnetInterfaces(input: EvpnZone, vnet: Vnet, subnets: readonly Subnet[]): PlannedInterface[] {
  const options = [
    ...subnets.flatMap(({ gateway, cidr }) => (gateway ? [`address ${gateway}/${cidr.split('/')[1]}`] : [])),
    ...option('hwaddress', input.zone.mac),
    ...ipv6GatewayOptions(subnets),
    ...vnetOptions(vnet, [`vxlan_${vnet.id}`], input.mtu),
    ...forwarding(subnets),
    ...(subnets.length > 0 ? ['arp-accept on'] : []),
    `vrf ${input.vrf}`,
  ];
  return [tunnel(input, `vxlan_${vnet.id}`, vnet.tag), { name: vnet.id, options }];
}

function vrfInterfaces(input: EvpnZone): PlannedInterface[] {
  const { zone, subnets, vrf, mtu, isExit, routesLocally } = input;
  const hasIpv6 = subnets.some(({ cidr }) => familyOf(cidr) === ipv6);
  // Without these routes, a lookup continues in the node's main table. Exit nodes rely on that.
  const unreachable = families
    .filter((family) => !isExit && (family === ipv4 || hasIpv6))
    .map(({ any }) => `up ip route replace unreachable ${any} vrf ${vrf} metric ${unreachableMetric}`);
  const device = (prefix: string, ...options: string[]) => ({
    name: `${prefix}_${zone.id}`,
    options: [...options, ...forwarding(subnets)],
  });
  const veth = (own: string, peer: string, host: number) =>
    enforced(`${own}_${zone.id}`, [
      'link-type veth',
      `address 10.255.255.${host}/30`,
      ...(hasIpv6 ? [`address fe80::${host}/126`] : []),
      `veth-peer-name ${peer}_${zone.id}`,
      `mtu ${mtu + overheadBytes}`,
    ]);
  return [
    device('vrf', 'vrf-table auto', ...unreachable),
    tunnel(input, `vrfvx_${zone.id}`, zone['vrf-vxlan']),
    device('vrfbr', ...bridgeOptions([`vrfvx_${zone.id}`]), `mtu ${mtu}`, `vrf ${vrf}`),
    ...(routesLocally
      ? [
          device('xvrf', ...veth('xvrf', 'xvrfp', 1)),
          device('xvrfp', ...veth('xvrfp', 'xvrf', 2), `vrf ${vrf}`),
        ]
      : []),
  ];
}

function addVrf(router: Router, { zone, subnets, vrf, address, isExit, routesLocally }: EvpnZone): void {
  const route = (cidr: string, via: string) => `${familyOf(cidr).ip} route ${networkOf(cidr)} ${via}`;
  const table = router.frr.block(`vrf ${vrf}`).add(`vni ${zone['vrf-vxlan']}`);
  // The main table of an exit node would otherwise lead into the other zones. That includes a subnet that this zone
  // has too: its connected route takes precedence, but only while the VNet is up and has a gateway.
  for (const other of isExit ? router.config.subnets : [])
    if (other.zone !== zone.id) table.add(route(other.cidr, 'blackhole'));
  for (const { cidr } of routesLocally ? subnets : [])
    router.frr.add(route(cidr, `${familyOf(cidr) === ipv4 ? '10.255.255.2' : 'fe80::2'} xvrf_${zone.id}`));
  const bgp = router.bgp(address, vrf);
  const isImported = isExit && !routesLocally;
  const isAdvertised = !isExit && zone['advertise-subnets'];
  for (const { unicast } of families) {
    if (isImported) router.bgp(address).block(`address-family ${unicast}`).add(`import vrf ${vrf}`);
    if (isImported || isAdvertised) bgp.block(`address-family ${unicast}`).add('redistribute connected');
    if (isAdvertised) bgp.block('address-family l2vpn evpn').add(`advertise ${unicast}`);
  }
  if (isExit) bgp.block('address-family l2vpn evpn').add('default-originate ipv4', 'default-originate ipv6');
}

/** FRR derives route targets from the low 16 bits of the node's AS number, but all nodes must use the controller's. */
function addRouteTargets(
  router: Router,
  { zone, vnets, vrf, address }: EvpnZone,
  controllers: readonly Controller[],
): void {
  const targets = (vni: number | undefined) =>
    controllers.flatMap(({ asn = 0 }) =>
      ['import', 'export'].map((direction) => `route-target ${direction} ${asn % 65536}:${vni}`),
    );
  const isDerived = controllers.every(({ asn }) => asn === router.asn);
  const imports = splitList(zone['rt-import'] ?? '').map((target) => `route-target import ${target}`);
  // An explicit target replaces the derived one.
  if (!isDerived || imports.length > 0)
    router
      .bgp(address, vrf)
      .block('address-family l2vpn evpn')
      .add(...targets(zone['vrf-vxlan']), ...imports);
  for (const { tag } of isDerived ? [] : vnets)
    router
      .bgp(address)
      .block('address-family l2vpn evpn')
      .block(`vni ${tag}`)
      .add(...targets(tag));
}
